#!/bin/bash
# kafka-configs.sh: show the settings of a topic; change those of a topic or of the broker
. /opt/kafka/libs/tool.sh
read_options "bootstrap-server= describe alter entity-type= entity-name= entity-default topic= broker= broker-defaults \
add-config= delete-config=" "$@"
need bootstrap-server
TOPIC=02 BROKER=04 SET=00 DELETE=01 # of IncrementalAlterConfigs, in hex

name=${option[entity-name]-${option[topic]-${option[broker]-}}}
case ${option[entity-type]-}${option[topic]+topics}${option[broker]+brokers}${option[broker-defaults]+brokers} in
topics | topic) kind=$TOPIC ;;
brokers | broker) kind=$BROKER ;;
*) fail "the image of Millrace has --entity-type topics and brokers only" ;;
esac

# add OPERATION KEY [VALUE]: add a change to the request
changes='' change_count=0
add() {
    changes+=$(hex_text "$2")$1
    [ $# = 3 ] && changes+=$(hex_text "$3") || changes+=ffff
    change_count=$((change_count + 1))
}

alter() {
    local rest=${option[add-config]-} removed=${option[delete-config]-} key
    local pattern='^([^=,]+)=([^][,]*|\[[^]]*\])(,(.+))?$' # KEY=VALUE,KEY=[VALUE,VALUE]
    while [[ $rest =~ $pattern ]]; do
        rest=${BASH_REMATCH[4]}
        add "$SET" "${BASH_REMATCH[1]}" "$(tr -d '[]' <<<"${BASH_REMATCH[2]}")"
    done
    [ -z "$rest" ] || fail "--add-config wants KEY=VALUE,..., not '$rest'"
    for key in ${removed//,/ }; do
        add "$DELETE" "$key"
    done
    [ $change_count -gt 0 ] || fail "--add-config or --delete-config is missing"
    ask 44 0 "00000001$kind$(hex_text "$name")$(printf %08x $change_count)${changes}00"
    take 4 && take 4 && take 2
    [ "$value" = 0 ] || { take_text; fail "$value"; }
    echo "Completed updating config for ${name:-the brokers}."
}

describe() {
    local json
    [ $kind = $TOPIC ] && [ -n "$name" ] || fail "the image of Millrace describes the settings of one topic only"
    json=$(millrace topics describe "$name" --json -b "${option[bootstrap-server]}") || exit
    echo "Dynamic configs for topic $name are:"
    read_settings "$json" | sed 's/^/  /'
}

if [ -n "${option[alter]-}" ]; then
    alter
else
    describe
fi
