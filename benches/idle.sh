#!/usr/bin/env bash
# Measures the traffic and the CPU time of an idle node, averaged over all nodes of a virtual LAN.
#
# Usage: benches/idle.sh NODES [KADSCOPE]
# Needs Linux, iproute2, util-linux, and root or user namespaces.
set -euo pipefail

readonly count=${1:?usage: benches/idle.sh NODES [KADSCOPE]}
readonly kadscope=${2:-target/release/kadscope}
readonly settle_seconds=90
# One whole interval between bootstraps.
readonly minutes=5

# As the first process of its namespace, the script takes the nodes with it when it ends.
if [ $$ != 1 ]; then
    exec unshare --map-root-user --net --pid --kill-child --mount-proc "$0" "$@"
fi

mount -t tmpfs none /run
ip link add lan up type bridge mcast_snooping 0
pids=()
for node in $(seq "$count"); do
    ip netns add "node$node"
    ip link add "port$node" up master lan type veth peer name eth0 netns "node$node"
    ip -n "node$node" address add "10.0.0.$node/24" dev eth0
    ip -n "node$node" link set lo up
    ip -n "node$node" link set eth0 up
    XDG_CONFIG_HOME=/run XDG_STATE_HOME=/run ip netns exec "node$node" "$kadscope" serve >/dev/null 2>&1 &
    pids+=($!)
done

# Prints the bytes sent, the bytes received, and the nanoseconds of CPU time of all nodes.
read_counters() {
    for pid in "${pids[@]}"; do
        cat "/proc/$pid/net/dev" "/proc/$pid/task/"*/schedstat || return
    done | awk '
        $1 == "eth0:" { received += $2; sent += $10 }
        NF == 3 { cpu += $1 }
        END { printf "%.0f %.0f %.0f\n", sent, received, cpu }'
}

sleep "$settle_seconds"
before=$(read_counters)
sleep "${minutes}m"
after=$(read_counters)

awk -v share=$((count * minutes)) '{
    printf "per node and minute: %.1f kB sent, %.1f kB received, %.0f ms of CPU\n",
        ($4 - $1) / share / 1e3, ($5 - $2) / share / 1e3, ($6 - $3) / share / 1e6
}' <<<"$before $after"
