#!/bin/bash
# kafka-console-producer.sh: send the lines of standard input
. /opt/kafka/libs/tool.sh
read_options "bootstrap-server= broker-list= topic= property= reader-property= producer-property= command-property= \
request-required-acks= compression-codec= sync" "$@"
option[bootstrap-server]=${option[bootstrap-server]-${option[broker-list]-}}
need bootstrap-server topic

arguments=(-q -b "${option[bootstrap-server]}")
parse_key='' separator='\t'
while IFS= read -r property; do
    case $property in
    parse.key=*) parse_key=${property#*=} ;;
    key.separator=*) separator=${property#*=} ;;
    '') ;;
    *) fail "the image of Millrace has no property ${property%%=*}, only parse.key and key.separator" ;;
    esac
done <<<"${option[property]-}"$'\n'"${option[reader-property]-}"
[ "$parse_key" != true ] || arguments+=(-K "$separator")

while IFS= read -r property; do
    [ -z "$property" ] || arguments+=(-X "$property")
done <<<"${option[producer-property]-}"$'\n'"${option[command-property]-}"
[ -z "${option[request-required-acks]-}" ] || arguments+=(-X "acks=${option[request-required-acks]}")
[ -z "${option[compression-codec]-}" ] || arguments+=(-z "${option[compression-codec]}")
exec millrace produce "${option[topic]}" "${arguments[@]}"
