# shellcheck shell=bash disable=SC2034 # its variables are for the scripts that source it
# tool.sh - what the scripts in /opt/kafka/bin share: the options of Kafka's tools, and requests to a broker
set -uo pipefail
CLUSTER_ID_FILE=/etc/kafka/cluster.id
ANSWER_S=30 # how long to wait for a response
tool=${0##*/}

fail() {
    printf '%s: %s\n' "$tool" "$*" >&2
    exit 1
}

declare -A option

# read_options "NAME NAME=..." ARGUMENT...: store the arguments in `option`. The first argument lists the options; one
# with "=" takes a value. Newlines separate the values of a repeated option.
read_options() {
    local known=" $1 " name value
    shift
    while [ $# -gt 0 ]; do
        [[ $1 == --* ]] || fail "'$1' is not an option"
        [ "$1" != --version ] || exec millrace --version
        name=${1#--} value=
        name=${name%%=*}
        if [[ $known == *" $name= "* ]]; then
            if [[ $1 == *=* ]]; then
                value=${1#*=}
            else
                [ $# -ge 2 ] || fail "--$name needs a value"
                value=$2
                shift
            fi
            option[$name]=${option[$name]+${option[$name]}$'\n'}$value
        elif [[ $known == *" $name "* && $1 != *=* ]]; then
            option[$name]=1
        else
            fail "the image of Millrace has no option --$name here, only$(printf ' --%s' ${known//=/})." \
                "Apache Kafka's own $tool works with this broker, too."
        fi
        shift
    done
}

# need NAME...: end the script unless the options are there
need() {
    local name
    for name; do
        [ -n "${option[$name]-}" ] || fail "--$name is missing"
    done
}

# hex_text TEXT: print a string of Kafka's protocol in hex
hex_text() {
    printf '%04x%s' "$(printf %s "$1" | wc -c)" "$(printf %s "$1" | to_hex)"
}

to_hex() {
    od -An -v -tx1 | tr -d ' \n'
}

# ask API VERSION [BODY]: send a request, whose body is in hex, to the first of the brokers in --bootstrap-server. Store
# the body of the response in hex in `answer`.
ask() {
    local server=${option[bootstrap-server]%%,*} request size
    printf -v request '%04x%04x00000001ffff%s' "$1" "$2" "${3-}"
    printf -v request '%08x%s' $((${#request} / 2)) "$request"
    { exec 3<>"/dev/tcp/${server%:*}/${server##*:}"; } 2>/dev/null || fail "no broker answers at $server"
    printf "$(sed 's/../\\x&/g' <<<"$request")" >&3
    size=$(timeout "$ANSWER_S" head -c 4 <&3 | to_hex)
    [ ${#size} = 8 ] && answer=$(timeout "$ANSWER_S" head -c $((16#$size)) <&3 | to_hex) &&
        [ ${#answer} = $((16#$size * 2)) ] || fail "no response from $server"
    exec 3>&-
    answer=${answer:8}
}

# take SIZE: remove an unsigned number of so many bytes from `answer` and store it in `value`
take() {
    value=$((16#${answer:0:$1 * 2}))
    answer=${answer:$1 * 2}
}

# take_text: remove a string from `answer` and store it in `value`; null is stored as "null"
take_text() {
    local size
    take 2
    size=$((value * 2))
    value=null
    [ $size = 131070 ] && return
    printf -v value "$(sed 's/../\\x&/g' <<<"${answer:0:$size}")"
    answer=${answer:$size}
}

# read_cluster: ask for the metadata. Store the addresses of the brokers, as Kafka's tools print them, in `brokers`, and
# the id of the cluster in `cluster_id`.
read_cluster() {
    local count id host port
    brokers=()
    ask 3 2 00000000
    take 4
    for ((count = value; count > 0; count--)); do
        take 4 && id=$value
        take_text && host=$value
        take 4 && port=$value
        take_text
        brokers+=("$host:$port (id: $id rack: $value isFenced: false)")
    done
    take_text
    cluster_id=$value
}

# topic_names [--internal]: print the names of the topics
topic_names() {
    millrace topics list --json "$@" -b "${option[bootstrap-server]}" | grep -o '"name":"[^"]*"' | cut -d '"' -f 4
    return "${PIPESTATUS[0]}"
}

# read_settings JSON: print the settings in the output of `millrace topics describe --json`, one KEY=VALUE a line
read_settings() {
    sed -nE 's/.*"configs":\{"([^}]*)"\}.*/\1/; T; s/":"/=/g; s/","/\n/g; p' <<<"$1"
}
