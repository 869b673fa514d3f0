#!/bin/bash
# Undoes up.sh, also after one that failed half-way. As root:
#
#   down.sh DIR           end all processes; remove cgroups, network namespaces, loop devices and DIR
#   down.sh DIR node-b    only unplug that node and kill it with its pods; `up.sh DIR node-b` boots it again
#
# It ends only processes in the cgroups that up.sh made. Mounts and firewall rules vanish with their namespaces.
set -euo pipefail
DIR=$(realpath -m "${1:?usage: down.sh DIR [NODE]}")
NODE=${2:-}
[ -f "$DIR/settings" ] && [ -f "$DIR/cgroups" ] || { echo "$DIR was not made by up.sh" >&2; exit 2; }
case $NODE in "" | node-[abc]) ;; *) echo "no such node: $NODE" >&2; exit 2 ;; esac
. "$DIR/settings"

# The node's network namespace outlives it and would answer with resets; a dead machine is silent.
[ -z "$NODE" ] || ip -n "$NAME-cp" link set "to-${NODE#node-}" down

freezer=$(grep "/freezer/\(.*/\)\?$NAME\$" "$DIR/cgroups")/$NODE
members() { find "$freezer" -name cgroup.procs -exec cat {} + 2>/dev/null || true; }
for _ in $(seq 100); do
    pids=$(members)
    [ -n "$pids" ] || break
    kill -KILL $pids 2>/dev/null || true
    # Under cgroup v1 a frozen process does not die until it is thawed.
    find "$freezer" -name freezer.state | while read -r state; do echo THAWED >"$state"; done 2>/dev/null || true
    sleep 0.1
done
[ -z "$(members)" ] || { echo "still running: $(members | xargs)" >&2; exit 1; }

while read -r root; do
    for _ in $(seq 50); do  # a cgroup stays busy for a moment after its last process
        [ -d "$root/$NODE" ] || break
        find "$root/$NODE" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.1
    done
    [ ! -d "$root/$NODE" ] || { echo "could not remove $root/$NODE" >&2; exit 1; }
done <"$DIR/cgroups"
[ -z "$NODE" ] || exit 0

# Loop devices are found by their file, never by a remembered number, which may be someone else's by now.
for image in "$DIR"/node-*/disk-*.img; do
    [ ! -e "$image" ] || losetup -n -O NAME -j "$image" | xargs -r losetup -d
done
if [ -f "$DIR/namespaces" ]; then
    while read -r ns; do [ ! -e "/run/netns/$ns" ] || ip netns delete "$ns"; done <"$DIR/namespaces"
fi
rm -rf --one-file-system "$DIR"
# micromamba lists every environment it made. One outside DIR (K8S_TOOLS) is kept, and so is its line.
list=~/.conda/environments.txt
if [ ! -d "$TOOLS" ] && grep -qsxF "$TOOLS" "$list"; then
    rest=$(grep -vxF "$TOOLS" "$list" || true)
    printf '%s' "${rest:+$rest$'\n'}" >"$list"
fi
