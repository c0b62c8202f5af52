# Installs the programs that .ci/run and .ci/soak need, unless they are there. go.mod pins Go's tools, and the tests download Kafka
# and the client libraries themselves.

tools=${XDG_CACHE_HOME:-$HOME/.cache}/yakt/tools

has() { command -v "$1" >/dev/null; }
as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo "$@"; fi; }

# apt_install PACKAGE... installs packages of Debian.
apt_install() {
  [ $# -gt 0 ] || return 0
  say "install $*"
  has apt-get || fail "install the equivalents of these Debian packages: $*"
  as_root apt-get update -qq
  as_root env DEBIAN_FRONTEND=noninteractive apt-get install -qq --no-install-recommends "$@"
}

# need PROGRAM[:PACKAGE]... installs the Debian package of each program that is missing. By default it has the program's name.
need() {
  local entry missing=()
  for entry in "$@"; do
    has "${entry%:*}" || missing+=("${entry#*:}")
  done
  apt_install "${missing[@]}"
}

# need_tool PROGRAM PACKAGE MODULE puts a program on the PATH, unless it is there. It takes the package from conda-forge.
# If that fails it compiles the Go module, which takes minutes.
need_tool() {
  has "$1" && return
  local dir=$tools/${2/=/-}
  PATH=$dir/bin:$PATH
  has "$1" && return
  say "install $2"
  has micromamba && micromamba create -y -q -p "$dir" --override-channels -c conda-forge "$2" && return
  GOBIN=$dir/bin go install "$3"
}

# need_basics installs what the gate needs, which is also the least for each part of the soak.
need_basics() {
  if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
    git fetch -q --unshallow || echo "cannot fetch the history, so the tests of earlier releases will be left out"
  fi
  need javac:default-jdk-headless mvn:maven curl # Some tests run Java sources.
  has gcc || apt_install gcc libc6-dev           # for the race detector
  [ "$(id -u)" != 0 ] || need ip:iproute2 iptables
}

need_python() { python3 -c 'import ensurepip, venv' 2>/dev/null || apt_install python3-venv; }

# need_prometheus puts prometheus and promtool on the PATH. It only unpacks Debian's packages, because installing them can start
# a Prometheus server. The package of conda-forge has no promtool.
need_prometheus() {
  local dir=$tools/prometheus archive
  PATH=$PATH:$dir/usr/bin
  has prometheus && has promtool && return
  say "install prometheus"
  has apt-get || fail "install prometheus and promtool"
  as_root apt-get update -qq
  (cd "$work" && apt-get download -qq prometheus)
  (cd "$work" && apt-get download -qq promtool 2>/dev/null) || true # Older distributions have it in the package of the server.
  mkdir -p "$dir"
  for archive in "$work"/prom*.deb; do
    dpkg -x "$archive" "$dir"
  done
}

# need_packaging installs what builds a release, and what runs its packages, its image and its chart.
need_packaging() {
  need systemd-analyze:systemd openssl rpm zsh fish
  need mmdebstrap # builds the container in which systemd runs
  local library missing=()
  for library in libdevmapper1.02.1 libseccomp2; do # for Docker, which integration/rig fetches
    dpkg -s "$library" >/dev/null 2>&1 || missing+=("$library")
  done
  apt_install "${missing[@]}"
  need_tool goreleaser goreleaser=2.11.2 github.com/goreleaser/goreleaser/v2@v2.11.2
  need_publishing
}

# need_publishing installs what .ci/publish needs.
need_publishing() {
  need buildah jq
  need_tool helm kubernetes-helm=4.2.0 helm.sh/helm/v4/cmd/helm@v4.2.0
  need_tool syft syft=1.44.0 github.com/anchore/syft/cmd/syft@v1.44.0
}
