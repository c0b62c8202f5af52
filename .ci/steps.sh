# Runs the steps of .ci/run and .ci/soak, and collects their failures.
#
# A script sets script, default_seed and the list steps, defines main and a function step_NAME for each step, and ends
# with `start "$@"`. A step can use these variables:
#
#   seed          YAKT_SEED, or the script's default; the word checked-in stands for the seed of `go test`
#   work          a temporary directory that all steps share
#   log, wanted   temporary files of this step alone

export YAKT_REQUIRE_APACHE=1 # tests that lack a JVM or an old commit fail instead of skipping
export CGO_ENABLED=0         # as for a release; only the race detector needs cgo
unset YAKT_TIER

say() { printf '\n== %s (%d s so far)\n' "$*" "$SECONDS"; }
fail() { printf '%s\n' "$@"; exit 1; }
# left_out TEXT notes something that this run does not check. The run ends with a list of these.
left_out() { echo "left out: $*"; }
# list_tests gate|PART prints a folder, a tab and a name for each test that the source puts into the gate or a part of the soak.
list_tests() { go run ./.ci list "$1"; }
# report FILE reads the output of `go test -json`, and fails unless each test of such a list has passed.
report() { go run ./.ci report "$1"; }
# compile COMMAND... lets the compiler collect its garbage less often, which saves much time. Tests keep the default.
compile() { GOGC=400 "$@"; }

# go_with_race is the start of a command that runs tests with the race detector. The tag avoids zstd's C code.
go_with_race=(env CGO_ENABLED=1 go test -race -tags=pebblegozstd -vet=off)
# concurrent_packages PATTERN... lists packages, except those that are pure functions and whose tests start no goroutine.
concurrent_packages() {
  go list "$@" | grep -Ev '/(planner|plan|goals|configs|access|properties|health|risks|agreement|election|keystore)$'
}

seed=${YAKT_SEED:-$default_seed}
[ "$seed" != checked-in ] || seed=$(<integration/harness/testenv/seed.txt)
[[ $seed =~ ^[1-9][0-9]{0,17}$ ]] || fail "YAKT_SEED=$seed: use checked-in, or a number from 1 on with at most 18 digits and no leading zero"
export YAKT_SEED=$seed

# in_process FUNCTION [ARGUMENT...] calls a function in a new process of the script, which ends at its first failed command.
# A subshell would not: bash ignores `set -e` in everything whose status the caller tests.
in_process() { "$BASH" "$script" --call "$work" "$SECONDS" "$@"; }

# start ARGUMENT... runs main, or the function that in_process has asked for.
start() {
  if [ "${1:-}" = --call ]; then
    work=$2 SECONDS=$3
    log=$work/log.$$ wanted=$work/wanted.$$
    "${@:4}"
    return
  fi
  if [[ ${1:-} = --help || ${1:-} = -h ]]; then
    sed -n '2,/^[^#]/s/^# \?//p' "$script"
    printf '\nChoose among: %s\n' "${steps[*]}"
    return
  fi
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  trap 'exit 130' INT # an interrupt ends the run, not only its step
  echo "YAKT_SEED=$seed repeats the choices of this run"
  main "$@"
}

require_steps() {
  local step
  for step in "$@"; do
    declare -F "step_$step" >/dev/null || fail "$script has no $step; choose among: ${steps[*]}"
  done
}

# note_failure WHAT COMMAND [OUTPUT] adds to the list of failures. The command repeats it, and the file names the failed tests.
# Their errors are repeated too, because some CI systems show only the end of the output.
note_failure() {
  {
    echo "failed: $1"
    awk '/^(--- FAIL|FAIL.|panic:)/ && !seen[$0]++ && shown++ < 20 { print "    " $0 }' "${3:-/dev/null}"
    awk '/^there were failures$/ { errors = 1 } errors && shown++ < 40 { print "    " substr($0, 1, 300) }' "${3:-/dev/null}"
    echo "    repeat: YAKT_SEED=$seed $2"
  } >>"$work/failures"
  on_failure
}
on_failure() { :; } # A script may replace this.
count_failures() { grep -cs '^failed: ' "$work/failures" || true; }
has_failures() { [ -s "$work/failures" ]; }

# attempt WHAT COMMAND FUNCTION [ARGUMENT...] calls a function in its own process. It notes a failure, and goes on.
attempt() {
  local output
  output=$(mktemp "$work/output.XXXXXX")
  in_process "${@:3}" 2>&1 | tee "$output" || note_failure "$1" "$2" "$output"
  sed -n 's/^left out: //p' "$output" >>"$work/left-out"
}

run_step() {
  local began=$SECONDS
  attempt "$1" "$script $1" "step_$1"
  printf '%6d s  %s\n' $((SECONDS - began)) "$1" >>"$work/times"
}

# summarize ends the run, with an error if anything has failed.
summarize() {
  say "the time of each step"
  cat "$work/times"
  if [ -s "$work/left-out" ]; then
    say "what this run has left out"
    sort -u "$work/left-out"
  fi
  if has_failures; then
    say "what has failed"
    fail "$(<"$work/failures")"
  fi
  echo "${steps[*]} passed in $SECONDS s"
}
