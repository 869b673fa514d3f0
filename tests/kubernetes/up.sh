#!/bin/bash
# A real three-node Kubernetes on one machine, without a registry, internet or CAP_SYS_RESOURCE. As root:
#
#   up.sh DIR           install what is missing, make images and keys, start everything
#   up.sh DIR node-b    boot one node again after `down.sh DIR node-b`
#
# Afterwards:  DIR/in kubectl get nodes      any command in the cluster's network, with KUBECONFIG set
#              DIR/on node-a ctr -n k8s.io c ls      any command on a node
#
# Four "machines" (cp, node-a, node-b, node-c) each get network, mount, PID, UTS, IPC and cgroup namespaces.
# No link leads to the host's network: DIR/kubeconfig names a proxy for the API server on port K8S_PORT of loopback.
# No host sysctl or firewall rule is changed.
# Needs cgroup v1, micromamba, apt-get, gcc, openssl, curl, and Debian's containerd, runc, etcd-server, haproxy, nftables, iptables.
# K8S_TOOLS=PATH keeps the downloaded programs outside DIR, for the next time. K8S_NAME prefixes namespaces and cgroups.
# K8S_GRACE=20s shortens the time until a silent node is NotReady.
# It makes only the image pause:local. cluster.py adds the others, and the volumes.
set -euo pipefail
SELF=$(realpath "$0")
DIR=$(realpath -m "${1:?usage: up.sh DIR [NODE]}")
ZONES="a b c"
API=10.77.0.1 SERVICES=10.79.0.0/24 DNS=10.77.0.1
index() { case ${1#node-} in a) echo 1 ;; b) echo 2 ;; c) echo 3 ;; *) return 1 ;; esac; }  # node: 10.77.0.1N, pods: 10.78.N.0/24
say() { printf '%6.1f s  %s\n' "$(awk "BEGIN {print $EPOCHREALTIME - $T0}")" "$*"; }
T0=$EPOCHREALTIME

await() {  # await SECONDS COMMAND...
    local end=$((SECONDS + $1)); shift
    until "$@" >/dev/null 2>&1; do
        ((SECONDS < end)) || { echo "gave up on: $*; see $DIR/*/log, then run down.sh" >&2; exit 1; }
        sleep 0.3
    done
}

# Starts a machine. Its cgroups lie below the caller's, so whatever limits the caller also limits the cluster.
boot() {
    (
        while read -r root; do
            for group in "$root" "$root/$1"; do
                mkdir -p "$group"
                if [ -e "$group/cpuset.cpus" ]; then  # a new cpuset is empty and takes no process
                    for f in cpus mems; do cat "$group/../cpuset.$f" >"$group/cpuset.$f"; done
                fi
            done
            echo $BASHPID >"$root/$1/cgroup.procs"
        done <"$DIR/cgroups"
        exec setsid nsenter --net="/run/netns/$NAME-$1" \
            unshare --mount --propagation private --pid --fork --mount-proc --uts --ipc --cgroup "$SELF" "$DIR" --init "$1"
    ) </dev/null >>"$DIR/$1/log/init" 2>&1 &
}

# PID 1 of a machine. Killing it ends everything on that machine at once.
init() {
    local me=$1 home=$DIR/$1 hierarchies point options
    [ $$ = 1 ] || exit 2
    hostname "$me"
    # Let go of our copies of other people's containers and loop disks, or they could not be released meanwhile.
    findmnt -rn -o TARGET,FSTYPE,SOURCE | awk '$2 ~ /^(nsfs|overlay|fuse.fuse-overlayfs)$/ || $3 ~ /^\/dev\/loop/ {print $1}' |
        sort -r | xargs -r -n1 umount -l || true
    # A /sys for this network namespace, read-only, with cgroup trees whose root is this machine's cgroup.
    hierarchies=$(findmnt -rn -t cgroup -o TARGET,FS-OPTIONS)
    umount -l /sys
    mount -t sysfs -o ro sysfs /sys
    mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
    while read -r point options; do mkdir "$point"; mount -t cgroup -o "$options" cgroup "$point"; done <<<"$hierarchies"
    # Shims, CNI and kubelet have paths built in. This also hides the host's Docker and containerd sockets.
    mount -t tmpfs tmpfs /run
    mount --bind "$home/lib" /var/lib
    mount --bind "$home/log" /var/log
    # Only /proc/sys/net belongs to this machine: the rest becomes read-only, and kubelet is shown the values it insists on.
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        point=$(mktemp -p /run); echo "${pair#*=}" >"$point"; mount --bind "$point" "/proc/sys/${pair%=*}"
    done
    mount --make-rshared /  # among this machine and its pods only; mountPropagation needs it
    export HOME=$home
    cd "$DIR/pki"
    if [ "$me" = cp ]; then control_plane; else node "$me"; fi
    while :; do sleep 3600 & wait $! || true; done  # bash reaps orphans meanwhile
}

# Without --allow-privileged: these nodes share the host's kernel, so the API refuses privileged pods.
control_plane() {
    etcd --data-dir /var/lib/etcd --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 \
        --advertise-client-urls http://127.0.0.1:2379 --listen-peer-urls http://127.0.0.1:2380 &>/var/log/etcd &
    kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $API --service-cluster-ip-range $SERVICES \
        --tls-cert-file api.crt --tls-private-key-file api.key --client-ca-file ca.crt --token-auth-file tokens \
        --authorization-mode Node,RBAC --enable-admission-plugins NodeRestriction \
        --kubelet-client-certificate admin.crt --kubelet-client-key admin.key --kubelet-certificate-authority ca.crt \
        --kubelet-preferred-address-types InternalIP --service-account-issuer https://kubernetes.default.svc \
        --service-account-key-file accounts.key --service-account-signing-key-file accounts.key &>/var/log/apiserver &
    await 180 curl -fs -m 5 --noproxy '*' --cacert ca.crt https://$API:6443/readyz  # polling with kubectl would starve the start
    touch "$DIR/cp/ready"
    kube-controller-manager --kubeconfig admin.conf --leader-elect=false --secure-port 0 --root-ca-file ca.crt \
        --service-account-private-key-file accounts.key --flex-volume-plugin-dir /var/lib/flex \
        --node-monitor-grace-period "${K8S_GRACE:-50s}" &>/var/log/controller-manager &
    kube-scheduler --kubeconfig admin.conf --leader-elect=false --secure-port 0 &>/var/log/scheduler &
    coredns -conf "$DIR/cp/Corefile" &>/var/log/coredns &
}

node() {
    containerd --config "$DIR/$1/containerd.toml" &>/var/log/containerd &
    await 60 test -S /run/containerd/containerd.sock
    for image in "$DIR"/images/*.tar; do ctr -n k8s.io images import "$image"; done
    await 180 test -e "$DIR/cp/ready"
    kubelet --config "$DIR/$1/kubelet.yaml" --kubeconfig "$1.conf" --node-ip "10.77.0.1$(index "$1")" \
        --node-labels "topology.kubernetes.io/zone=${1#node-}" &>>/var/log/kubelet &
    # The zeros keep it from raising its OOM score and from sizing the connection table, which is the host's.
    kube-proxy --kubeconfig admin.conf --proxy-mode iptables --cluster-cidr 10.78.0.0/16 --oom-score-adj 0 \
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0 &>>/var/log/kube-proxy &
}

install_tools() {
    # The variable keeps micromamba's downloads out of your home directory.
    [ -x "$TOOLS/bin/kubelet" ] || CONDA_PKGS_DIRS=$DIR/cache/pkgs nice -n 10 micromamba create -y -q -p "$TOOLS" -c conda-forge \
        kubernetes-server=1.34 kubernetes-node=1.34 kubernetes-client=1.34 cni-plugins kubernetes-helm coredns >/dev/null
}

pack() {  # pack NAME COMMAND: the tree images/NAME becomes NAME:local, in the format of `docker save`
    local tree=$DIR/images/$1 work=$DIR/images/$1.work
    mkdir "$work"
    tar -C "$tree" -cf "$work/layer.tar" .
    printf '{"architecture":"%s","os":"linux","config":{"Env":["PATH=/bin"],"Cmd":["%s"]},"rootfs":{"type":"layers","diff_ids":["sha256:%s"]}}' \
        "$(dpkg --print-architecture)" "$2" "$(sha256sum <"$work/layer.tar" | cut -c-64)" >"$work/config.json"
    echo "[{\"Config\":\"config.json\",\"RepoTags\":[\"$1:local\"],\"Layers\":[\"layer.tar\"]}]" >"$work/manifest.json"
    tar -C "$work" -cf "$tree.tar" manifest.json config.json layer.tar
    rm -r "$tree" "$work"
}

make_images() {
    local tree=$DIR/images/pause
    mkdir -p "$tree"  # pause holds a pod's namespaces and reaps orphans
    gcc -static -Os -s -x c -o "$tree/pause" - <<'C'
#include <signal.h>
#include <unistd.h>
static void leave(int number) { _exit(0); }
int main(void) { signal(SIGTERM, leave); signal(SIGINT, leave); signal(SIGCHLD, SIG_IGN); for (;;) pause(); }
C
    pack pause /pause
}

make_keys() (
    umask 077; mkdir "$DIR/pki"; cd "$DIR/pki"
    certificate() {  # NAME SUBJECT OPTIONS...
        openssl ecparam -name prime256v1 -genkey -noout -out "$1.key"
        openssl req -x509 -days 30 -key "$1.key" -subj "$2" -out "$1.crt" "${@:3}"
    }
    signed=(-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE)
    kubeconfig() {  # NAME
        cat >"$1.conf" <<E
apiVersion: v1
kind: Config
current-context: test
contexts: [{name: test, context: {cluster: test, user: $1, namespace: default}}]
clusters: [{name: test, cluster: {server: "https://$API:6443", certificate-authority: $PWD/ca.crt}}]
users: [{name: $1, user: {client-certificate: $PWD/$1.crt, client-key: $PWD/$1.key}}]
E
    }
    certificate ca /CN=test-ca -addext keyUsage=keyCertSign
    certificate api /CN=api "${signed[@]}" -addext "subjectAltName=IP:$API,IP:127.0.0.1,IP:10.79.0.1,DNS:kubernetes.default.svc"
    certificate admin /O=system:masters/CN=admin "${signed[@]}"; kubeconfig admin
    for z in $ZONES; do
        certificate "node-$z" "/O=system:nodes/CN=system:node:node-$z" "${signed[@]}" -addext "subjectAltName=IP:10.77.0.1$(index "$z")"
        kubeconfig "node-$z"
    done
    openssl ecparam -name prime256v1 -genkey -noout -out accounts.key
    echo "$(openssl rand -hex 16),tester,tester,system:masters" >tokens  # for trying exec credential plug-ins
)

# A bridge in cp joins the nodes; pod traffic is routed, without NAT or an overlay.
make_network() {
    ip netns add "$NAME-cp"; echo "$NAME-cp" >>"$DIR/namespaces"
    ip -n "$NAME-cp" -batch - <<E
link set lo up
link add switch type bridge
address add $API/24 dev switch
link set switch up
E
    for z in $ZONES; do
        local n ns=$NAME-node-$z; n=$(index "$z")
        ip netns add "$ns"; echo "$ns" >>"$DIR/namespaces"
        ip -n "$NAME-cp" link add "to-$z" type veth peer name eth0 netns "$ns"
        ip -n "$NAME-cp" link set "to-$z" master switch up
        ip -n "$NAME-cp" route add "10.78.$n.0/24" via "10.77.0.1$n"
        ip -n "$ns" link set lo up
        ip -n "$ns" address add "10.77.0.1$n/24" dev eth0
        ip -n "$ns" link set eth0 up
        ip -n "$ns" route add default via $API  # leads nowhere, but a ClusterIP needs some route before it is rewritten
        for other in 1 2 3; do [ $other = "$n" ] || ip -n "$ns" route add "10.78.$other.0/24" via "10.77.0.1$other"; done
        ip netns exec "$ns" sysctl -qw net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1  # both are per namespace
    done
}

configure_node() {
    local home=$DIR/$1
    mkdir -p "$home"/{lib,log,cni}
    cat >"$home/containerd.toml" <<E
version = 2
# root, state and socket are the usual paths, which in this mount namespace are the node's own.
disabled_plugins = ["io.containerd.internal.v1.opt"]  # would make a directory in the host's /opt
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "pause:local"
  restrict_oom_score_adj = true  # sandboxes ask for -998, which takes CAP_SYS_RESOURCE
  disable_apparmor = true
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = "overlayfs"
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "$(dirname "$(find "$TOOLS" -name host-local -type f | head -1)")"
    conf_dir = "$home/cni"
E
    cat >"$home/cni/10-pods.conflist" <<E
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.78.$(index "$1").0/24", "dataDir": "/run/cni-addresses"}}]}
E
    cat >"$home/kubelet.yaml" <<E
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
authentication: {x509: {clientCAFile: $DIR/pki/ca.crt}}
tlsCertFile: $DIR/pki/$1.crt
tlsPrivateKeyFile: $DIR/pki/$1.key
cgroupDriver: cgroupfs
failCgroupV1: false
failSwapOn: false
protectKernelDefaults: true  # fail rather than write a sysctl
oomScoreAdj: 0
maxOpenFiles: $(ulimit -Hn)
evictionHard: {memory.available: "0%", nodefs.available: "0%", nodefs.inodesFree: "0%", imagefs.available: "0%"}
imageGCHighThresholdPercent: 100  # a collected image could not be pulled again
volumePluginDir: /var/lib/flex
resolvConf: ""
clusterDNS: [$DNS]
clusterDomain: cluster.local
E
}

configure() {
    mkdir -p "$DIR"/cp/{lib,log}
    cat >"$DIR/cp/Corefile" <<E
cluster.local:53 {
    bind $DNS
    kubernetes cluster.local {
        kubeconfig $DIR/pki/admin.conf test
    }
}
E
    cat >"$DIR/storage.yaml" <<E
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
E
    for z in $ZONES; do configure_node "node-$z"; done
    cat >"$DIR/in" <<E
#!/bin/bash
export PATH="$TOOLS/bin:\$PATH" KUBECONFIG=$DIR/pki/admin.conf KUBECACHEDIR=$DIR/cache
export HELM_CACHE_HOME=$DIR/cache HELM_CONFIG_HOME=$DIR/cache HELM_DATA_HOME=$DIR/cache
exec nsenter --net=/run/netns/$NAME-cp "\$@"
E
    cat >"$DIR/on" <<E
#!/bin/bash
# Finds the machine's PID 1 in its cgroup and joins all its namespaces.
for pid in \$(cat "$(grep /freezer/ "$DIR/cgroups")/\$1/cgroup.procs"); do
    grep -qP '^NSpid:.*\t1\$' /proc/\$pid/status 2>/dev/null && exec nsenter --all --target \$pid "\${@:2}"
done
echo "\$1 is off" >&2; exit 1
E
    chmod +x "$DIR/in" "$DIR/on"
}

publish() {
    local port=${K8S_PORT:-16443}
    cat >"$DIR/cp/haproxy.cfg" <<E
listen api
    bind 127.0.0.1:$port
    maxconn 500
    timeout connect 5s
    timeout client 1h
    timeout server 1h
    server api $API:6443 namespace $NAME-cp
E
    (echo $BASHPID >"$(grep /freezer/ "$DIR/cgroups")/cgroup.procs"; exec haproxy -D -n 500 -f "$DIR/cp/haproxy.cfg")
    sed "s/$API:6443/127.0.0.1:$port/" "$DIR/pki/admin.conf" >"$DIR/kubeconfig"
}

if [ $# -gt 1 ]; then
    . "$DIR/settings"
    PATH=$TOOLS/bin:$PATH
    if [ "$2" = --init ]; then init "$3"; fi
    index "$2" >/dev/null || { echo "no such node: $2" >&2; exit 2; }
    if "$DIR/on" "$2" true 2>/dev/null; then echo "$2 is on already" >&2; exit 2; fi
    ip -n "$NAME-cp" link set "to-${2#node-}" up
    boot "$2"
    await 30 "$DIR/on" "$2" test -S /run/containerd/containerd.sock -a ! -e /run/netns/"$NAME-cp"  # its own /run, its own containerd
    exit
fi

case $DIR in /run/* | /var/lib/* | /var/log/* | *[[:space:]]*) echo "DIR must have no blanks, and lie outside /run, /var/lib and /var/log" >&2; exit 2 ;; esac
[ -d /sys/fs/cgroup/freezer ] || { echo "this script knows cgroup v1 only" >&2; exit 2; }
NAME=${K8S_NAME:-bsk8s} TOOLS=$(realpath -m "${K8S_TOOLS:-$DIR/tools}")
[ ! -e "/run/netns/$NAME-cp" ] || { echo "a cluster named $NAME is up: choose another K8S_NAME" >&2; exit 2; }
mkdir "$DIR"  # must be new, since down.sh removes it
declare -p NAME TOOLS >"$DIR/settings"
findmnt -rn -t cgroup -o TARGET | while read -r point; do
    own=$(awk -F: -v c="${point##*/}" '$2 == c || $2 == "name=" c {print $3}' /proc/self/cgroup)
    echo "$point${own%/}/$NAME"
done >"$DIR/cgroups"
install_tools; say "programs"
make_images; make_keys; make_network; configure; say "images, keys, network, disks"
boot cp
for z in $ZONES; do boot "node-$z"; done
await 180 test -e "$DIR/cp/ready"; publish; say "API server ready"
"$DIR/in" kubectl apply -f "$DIR/storage.yaml" >/dev/null
for z in $ZONES; do await 120 "$DIR/in" kubectl get node "node-$z"; done
"$DIR/in" kubectl wait --for=condition=Ready nodes --all --timeout=120s >/dev/null; say "three nodes Ready"
"$DIR/in" kubectl wait --for=create serviceaccount/default --timeout=120s >/dev/null; say "pods are accepted"
