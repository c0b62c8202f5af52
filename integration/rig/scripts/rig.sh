#!/bin/bash
# A real Docker engine and a real Kubernetes cluster on one Linux machine, cut off from its network.
# The Go package calls this script. RIG_STATE names an empty folder for the rig's files and logs.
#
#   rig.sh tools                 fetch the programs; nothing is installed or started on the machine
#   rig.sh keep                  create the rig, and remove it when standard input ends
#   rig.sh run COMMAND...        run docker, kubectl, helm or any other command inside
#   rig.sh call FUNCTION ARG...  run a function of docker.sh or kubernetes.sh inside
#
# The rig is a set of new namespaces, called the hub. Each Kubernetes node is a further set inside it.
# No interface leads out. The kernel's settings are read-only inside, because a kubelet would change them.
# The cgroups lie below those of the caller, so the caller's limits still hold.
set -euo pipefail

self=$(realpath "$0")
state=${RIG_STATE:-}
hierarchies=(cpu cpuacct cpuset memory devices freezer blkio pids systemd)

conda_packages=(kubernetes-{server,node,client}=1.34.3 etcd=3.4.16 coredns=1.8.4 kubernetes-helm=4.2.0 docker-compose=5.5.1)
debian_packages=(docker.io containerd runc containernetworking-plugins busybox-static tini docker-registry)
# Another list of packages gets another folder.
tools_version=$(echo "${conda_packages[*]} ${debian_packages[*]}" | cksum | cut -d' ' -f1)
tools=${RIG_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/yakt/tools/rig-$tools_version}

# Nothing inside sees the caller's variables, which may name a proxy or a real cluster.
environment=(
  PATH="$tools/conda/bin:$tools/debian/usr/bin:$tools/debian/usr/sbin:/usr/sbin:/usr/bin:/sbin:/bin"
  HOME="$state/home" KUBECONFIG="$state/kubeconfig" DOCKER_BUILDKIT=1 RIG_STATE="$state" RIG_TOOLS="$tools"
)

source "${self%/*}/docker.sh"
source "${self%/*}/kubernetes.sh"

fail() {
  echo "rig.sh: $*" >&2
  exit 2
}

# await COMMAND... repeats a command until it succeeds. The time limit only guards against hangs.
await() {
  local deadline=$((SECONDS + 300)) output
  until output=$("$@" 2>&1); do
    ((SECONDS < deadline)) || fail "no success in time: $*: $output"
    sleep 0.5
  done
}

# daemon NAME COMMAND... starts a program that runs as long as its namespaces do, with the log NAME.log.
daemon() {
  setsid "${@:2}" </dev/null >>"$state/$1.log" 2>&1 &
}

# fetch_tools unpacks all programs into the cache, and prints their folder.
fetch_tools() {
  mkdir -p "$tools"
  exec 8>"$tools/lock"
  flock 8

  if [ ! -f "$tools/complete" ]; then
    rm -rf "$tools"/{conda,debian,apt}
    micromamba create -q -y -p "$tools/conda" --override-channels -c conda-forge "${conda_packages[@]}" >&2

    # apt gets lists of its own, because those of the machine may be missing or old.
    local apt=(apt-get -qq -o Dir::State::Lists="$tools/apt" -o Dir::Cache="$tools/apt" -o APT::Sandbox::User="$(id -un)")
    mkdir -p "$tools/apt/partial"
    cd "$tools/apt"
    "${apt[@]}" update >&2
    "${apt[@]}" download "${debian_packages[@]}" >&2
    for package in *.deb; do
      dpkg -x "$package" "$tools/debian"
    done
    rm -rf "$tools/apt"
    touch "$tools/complete"
  fi
  echo "$tools"
}

# keep creates the hub and waits. Its standard input is a pipe from the test, which the kernel closes however the test
# ends. So a test that is killed leaves nothing behind.
keep() {
  exec 9>"$state/lock"
  flock 9
  remove_abandoned_rigs

  # If this shell is killed too, the kernel ends the hub.
  setpriv --pdeathsig KILL env -i "${environment[@]}" "$self" _spawn hub "${state##*/}" </dev/null >"$state/hub.log" 2>&1 9>&- &
  hub_process=$!
  trap 'kill -KILL $hub_process || true; wait; remove_rig "$state"' EXIT
  read -r || true
}

# remove_rig STATE removes the cgroups and the files of a rig whose processes have been killed.
# Its mounts and its network interfaces end with its namespaces.
remove_rig() {
  [ ! -f "$1/hub.cgroups" ] || await remove_cgroups "$1/hub.cgroups"
  rm -rf "$1"
}

# remove_cgroups LIST removes the cgroups in a file, with all below them. It fails while one has a process.
remove_cgroups() {
  local cgroup status=0
  while read -r cgroup; do
    [ -d "$cgroup" ] || continue
    # The processes of a paused container cannot die.
    find "$cgroup" -name freezer.state -exec sh -c 'echo THAWED >"$0"' {} ';'
    find "$cgroup" -depth -type d -delete || status=1
  done <"$1"
  return $status
}

# remove_abandoned_rigs removes the empty cgroups and the files that remain if keep itself was killed.
remove_abandoned_rigs() {
  local other
  for other in "${state%/*}"/yakt-rig-*; do
    # Each keep holds its lock before the list of cgroups exists, so a rig that is starting is never taken for abandoned.
    if [ -O "$other" ] && [ -f "$other/hub.cgroups" ]; then
      (flock --nonblock 8 && remove_rig "$other") 8<"$other/lock" || true
    fi
  done
}

# cgroup_of PID HIERARCHY prints the folder of a process's cgroup.
cgroup_of() {
  local line
  while read -r line; do
    if [[ $line =~ ^[0-9]+:(name=)?$2:(.*) ]]; then
      echo "/sys/fs/cgroup/$2${BASH_REMATCH[2]%/}"
    fi
  done <"/proc/$1/cgroup"
}

# spawn NAME CGROUP turns this process into the parent of a new set of namespaces, in new cgroups below its present ones.
spawn() {
  local name=$1 hierarchy parent cgroup
  for hierarchy in "${hierarchies[@]}"; do
    parent=$(cgroup_of $$ "$hierarchy")
    cgroup=$parent/$2
    echo "$cgroup" >>"$state/$name.cgroups" # before it exists, so that no kill can leave it off the list
    mkdir -p "$cgroup"
    case $hierarchy in
    cpuset)
      cat "$parent/cpuset.cpus" >"$cgroup/cpuset.cpus"
      cat "$parent/cpuset.mems" >"$cgroup/cpuset.mems"
      ;;
    cpu) echo 4096 >"$cgroup/cpu.shares" ;; # as much as four processes get
    esac
    echo $$ >"$cgroup/cgroup.procs"
  done

  echo $$ >"$state/$name.pid"
  exec unshare --net --mount --uts --ipc --cgroup --pid --kill-child --mount-proc "$self" _call furnish "$name"
}

# furnish NAME is the first process of a set of namespaces. It gives them a /sys, /run, /var and /etc of their own.
# When it ends, the kernel kills all their other processes.
furnish() {
  local name=$1 dir=$state/$1 hierarchy
  hostname "$name"

  umount -R /sys
  mount -t sysfs -o ro sysfs /sys
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for hierarchy in "${hierarchies[@]}"; do
    mkdir "/sys/fs/cgroup/$hierarchy"
    mount -t cgroup -o "${hierarchy/systemd/none,name=systemd}" cgroup "/sys/fs/cgroup/$hierarchy"
  done

  # Only the network's settings stay writable, because they belong to the namespace.
  mount --bind /proc/sys/net /proc/sys/net
  mount --rbind /proc/sys /proc/sys
  mount -o remount,bind,ro /proc/sys

  mkdir -p "$dir"/{etc,lib,log,opt,libexec} "$HOME"
  cp -a /etc/{passwd,group,alternatives,ld.so.cache,protocols,nsswitch.conf} "$dir/etc"
  ln -sfn ../proc/self/mounts "$dir/etc/mtab" # not every machine has this link
  find /etc -maxdepth 1 -name 'java*' -exec cp -a {} "$dir/etc" ';' # Debian keeps a part of Java there
  echo "nameserver 127.0.0.1" >"$dir/etc/resolv.conf"
  echo "127.0.0.1 localhost $name" >"$dir/etc/hosts"
  echo "$name" | md5sum | cut -c-32 >"$dir/etc/machine-id"
  mount -t tmpfs tmpfs /run
  mount --bind "$dir/etc" /etc
  mount --bind "$dir/lib" /var/lib
  mount --bind "$dir/log" /var/log
  mount --bind "$dir/opt" /opt
  mount --bind "$dir/libexec" /usr/libexec
  mount --make-rshared / # only among these namespaces, since unshare has made all mounts private

  ip link set lo up
  echo 1 >/proc/sys/net/ipv4/ip_forward

  touch "$state/$name.ready"
  exec tini-static sleep infinity
}

# first_process NAME prints the id of the process that holds a set of namespaces.
first_process() {
  local parent
  [ -f "$state/$1.ready" ] || fail "$1 does not run"
  parent=$(<"$state/$1.pid")
  tr -d ' ' <"/proc/$parent/task/$parent/children"
}

# enter NAME COMMAND... turns this process into a command in the namespaces and cgroups of the hub or of a node.
enter() {
  local pid hierarchy
  pid=$(first_process "$1")
  for hierarchy in "${hierarchies[@]}"; do
    echo $$ >"$(cgroup_of "$pid" "$hierarchy")/cgroup.procs"
  done
  exec env -i "${environment[@]}" nsenter --target "$pid" --net --mount --uts --ipc --cgroup --pid --wdns="$PWD" "${@:2}"
}

command=${1:-}
shift || true
[ "$command" = tools ] || [ -d "$state" ] || fail "set RIG_STATE to a folder; the top of this script has the commands"
case $command in
tools) fetch_tools ;;
keep) keep ;;
run) enter hub "$@" ;;
call) enter hub "$self" _call "$@" ;;
# The script calls itself with these, where a step needs a process of its own.
_call) "$@" ;;
_enter) enter "$@" ;;
_spawn) spawn "$@" ;;
*) fail "there is no command '$command'; the top of this script lists them" ;;
esac
