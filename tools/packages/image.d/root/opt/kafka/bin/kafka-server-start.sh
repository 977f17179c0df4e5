#!/bin/bash
# kafka-server-start.sh [-daemon] FILE [--override KEY=VALUE]...: start the broker
. /opt/kafka/libs/tool.sh
DATA=/var/lib/kafka/data

daemon=
[ "${1-}" != -daemon ] || { daemon=1; shift; }
[ $# -ge 1 ] || fail "usage: $tool [-daemon] server.properties [--override KEY=VALUE]..."
command=(millrace serve "$1")
shift
read_options "override=" "$@"
while IFS= read -r setting; do
    [ -z "$setting" ] || command+=(--set "$setting")
done <<<"${option[override]-}"

# These keys, each with its source in the next line.
config=$("${command[@]}" --print-config 2>/dev/null | grep -A 1 -E '^(# )?(log\.dirs?|(advertised\.)?listeners)=')

# is_default KEY...: return whether the file, the environment and the options set none of the keys
is_default() {
    local key
    for key; do
        grep -A 1 -xE "(# )?${key//./\\.}=.*" <<<"$config" | grep -q '^#  *default,' || return
    done
}

# The defaults of the broker are for a machine, not for a container.
data=$(sed -n 's/^log\.dirs=//p' <<<"$config")
! is_default log.dir log.dirs || { data=$DATA && export KAFKA_LOG_DIRS=$DATA; }
! is_default listeners advertised.listeners || export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092
if [ -z "${CLUSTER_ID-}" ] && [ -e "$CLUSTER_ID_FILE" ]; then
    CLUSTER_ID=$(<"$CLUSTER_ID_FILE")
    export CLUSTER_ID
fi

# MILLRACE_SOCKET of the image is this link, so that `millrace process` finds the broker.
ln -sfn "$data/control.sock" /var/lib/kafka/control.sock 2>/dev/null

if [ -n "$daemon" ]; then
    setsid "${command[@]}" </dev/null &>/dev/null &
else
    exec "${command[@]}"
fi
