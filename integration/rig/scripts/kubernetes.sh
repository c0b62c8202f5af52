# shellcheck shell=bash
# This part of rig.sh starts Kubernetes. The control plane and the DNS server are processes of the hub. Each node has
# namespaces of its own, with a kubelet, containerd and kube-proxy, and a link to the hub's bridge.

hub=10.77.0.1 # Node N has the address 10.77.0.1N, and its pods have 10.78.N.0/24.
services=10.76.0.0/24
volumes_per_node=24

# start_kubernetes NODES returns when pods can run.
start_kubernetes() {
  local n
  docker tag busybox busybox:1 # A pod with the tag latest would ask a registry.
  tar -cC "$state/build/busybox" . |
    docker import -c 'ENTRYPOINT ["/bin/tini", "-s", "/bin/sleep", "2147483647"]' - localhost/pause:1
  docker save -o "$state/base.tar" busybox:latest busybox:1 localhost/pause:1

  ip link add hub type bridge
  ip addr add $hub/24 dev hub
  ip link set hub up
  write_credentials
  start_control_plane
  for n in $(seq "$1"); do
    power_on "$n"
  done

  # Commands in the hub reach Services too, by address and by name.
  ip route add $services dev hub
  start_proxy proxy --hostname-override node1
  printf 'nameserver %s\nsearch cluster.local\n' $hub >/etc/resolv.conf

  for n in $(seq "$1"); do
    await kubectl wait --for=condition=Ready "node/node$n"
  done
  await kubectl get serviceaccount default
}

# write_credentials writes the API server's certificate, and a kubeconfig with the one token that all components share.
write_credentials() {
  local token
  cd "$state"
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=kubernetes -config /dev/null \
    -addext basicConstraints=critical,CA:true -addext "subjectAltName=IP:$hub,IP:10.76.0.1,DNS:kubernetes.default.svc" \
    -keyout api.key -out api.crt
  openssl ec -in api.key -pubout -out api.pub

  token=$(openssl rand -hex 16)
  echo "$token,admin,admin,system:masters" >tokens
  cat >kubeconfig <<END
apiVersion: v1
kind: Config
current-context: rig
users: [{name: admin, user: {token: "$token"}}]
clusters: [{name: rig, cluster: {server: "https://$hub:6443", certificate-authority: $state/api.crt}}]
contexts: [{name: rig, context: {cluster: rig, user: admin}}]
END
  chmod 600 kubeconfig
}

start_control_plane() {
  cd "$state"
  daemon etcd etcd --data-dir /run/etcd --logger zap --log-level warn
  daemon apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address $hub --advertise-address $hub \
    --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens --authorization-mode RBAC \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file api.pub \
    --service-account-signing-key-file api.key --service-cluster-ip-range $services \
    --kubelet-preferred-address-types InternalIP --feature-gates WatchList=false --enable-priority-and-fairness=false
  await kubectl get --raw /readyz

  daemon manager kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --root-ca-file api.crt
  daemon scheduler kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0

  # The times are those that kubeadm sets. No query is forwarded.
  cat >Corefile <<END
.:53 {
  bind $hub
  errors
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $state/kubeconfig rig
    ttl 30
  }
  cache 30
}
END
  daemon dns coredns -conf Corefile

  kubectl create --validate=false -f - <<END
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
END
}

# start_proxy LOG [FLAG...] starts kube-proxy, with flags that keep it from changing the machine's settings.
start_proxy() {
  daemon "$1" kube-proxy --kubeconfig "$state/kubeconfig" --conntrack-max-per-core 0 \
    --oom-score-adj "$(cat /proc/self/oom_score_adj)" "${@:2}"
}

# on_node N COMMAND... runs a command on a node.
on_node() {
  "$self" _enter "node$1" "${@:2}"
}

# power_on N starts a node. One that has run before still has its volumes and images.
power_on() {
  local n=$1 node=node$1
  daemon "$node" "$self" _spawn "$node" "$node"
  await test -f "$state/$node.ready"

  ip link add "$node" type veth peer name eth0 netns "$(first_process "$node")"
  ip link set "$node" master hub up
  ip route replace "10.78.$n.0/24" via "10.77.0.1$n"
  on_node "$n" ip addr add "10.77.0.1$n/24" dev eth0
  on_node "$n" ip link set eth0 up
  on_node "$n" ip route add default via $hub

  on_node "$n" "$self" _call start_node "$n"
}

# power_off N ends a node with all its pods at once.
power_off() {
  ip link del "node$1" # first, so that no connection is closed properly
  kill -KILL "$(first_process "node$1")"
  rm "$state/node$1.ready"
}

# start_node N runs on a node, and starts its programs.
start_node() {
  start_containerd "$1"
  start_kubelet "$1"
  start_proxy "proxy$1"
  [ -d /var/lib/volumes ] || create_volumes "$1"
}

start_containerd() {
  mkdir -p /etc/cni/net.d
  cat >/etc/cni/net.d/pods.conflist <<END
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{
  "type": "bridge", "bridge": "pods", "isDefaultGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "10.78.$1.0/24"}}]}
END
  cat >/etc/containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni.bin_dir = "$tools/debian/usr/lib/cni"
END
  daemon "containerd$1" containerd -c /etc/containerd.toml
  await ctr version
  ctr -n k8s.io images import "$state/base.tar"
}

start_kubelet() {
  # A kubelet insists on these values. It sees files that have them, and the machine keeps its own.
  local setting file
  for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
    file=$(mktemp -p /run)
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done

  # A full disk or little memory on the machine must neither evict pods nor delete images.
  cat >/etc/kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
clusterDNS: [$hub]
clusterDomain: cluster.local
resolvConf: ""
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
failSwapOn: false
failCgroupV1: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
maxOpenFiles: $(ulimit -Hn)
evictionHard: {memory.available: 1Mi}
imageGCHighThresholdPercent: 100
END
  daemon "kubelet$1" kubelet --config /etc/kubelet.yaml --kubeconfig "$state/kubeconfig" --node-ip "10.77.0.1$1" \
    --housekeeping-interval 60s
}

# create_volumes N offers folders of a node as volumes. Each looks like a new ext4 file system, and serves only one claim.
create_volumes() {
  local v
  for v in $(seq $volumes_per_node); do
    mkdir -p "/var/lib/volumes/$v"
    mkdir -m 700 "/var/lib/volumes/$v/lost+found"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: node$1-$v}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  local: {path: /var/lib/volumes/$v}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node$1]}]}]}
END
  done | kubectl create --validate=false -f -
}

# load IMAGE... copies images from Docker to all nodes that run.
load() {
  local file node
  file=$(mktemp -p "$state")
  docker save -o "$file" "$@"
  for node in "$state"/node?.ready; do
    "$self" _enter "$(basename "$node" .ready)" ctr -n k8s.io images import "$file"
  done
  rm "$file"
}
