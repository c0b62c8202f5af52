# Keeps the record of the soak: which part has passed at which commit. .ci/soak --release decides by it.
#
# The record is outside the repository, so that it outlasts a clone. A row has seven columns, separated by tabs: the commit, the
# part, the seed, the time in UTC, the result (passed or failed), what the part has left out, and what it has measured.

record=${YAKT_RECORD:-${XDG_STATE_HOME:-$HOME/.local/state}/yakt/soak.tsv}

# tested_commit prints HEAD, with a suffix if the checkout differs from it.
tested_commit() {
  local suffix=
  [ -z "$(git status --porcelain)" ] || suffix=-dirty
  echo "$(git rev-parse HEAD)$suffix"
}

# add_row COMMIT PART RESULT [LEFT-OUT MEASURED]
add_row() {
  mkdir -p "$(dirname "$record")"
  printf '%s\t%s\t%s\t%s\t%s\t%s\t%s\n' "$1" "$2" "$seed" "$(date -u +%FT%TZ)" "$3" "${4:-}" "${5:-}" >>"$record"
}

# rows_of PART prints the rows of a part, the oldest first.
rows_of() { [ ! -f "$record" ] || awk -F '\t' -v part="$1" '$2 == part' "$record"; }

# result_of COMMIT PART prints passed, failed, or nothing if the part has not run to its end with this seed.
# One failure counts, whatever follows: a test that passes at the second attempt has found a rare fault.
result_of() {
  rows_of "$2" | awk -F '\t' -v commit="$1" -v seed="$seed" '
    $1 == commit && $3 == seed && result != "failed" { result = $5 }
    END { print result }'
}

# print_age PART says when a part has last run, and with which result.
print_age() {
  local commit time result
  IFS=$'\t' read -r commit _ _ time result _ < <(rows_of "$1" | tail -1) || { printf '%-20s has never run\n' "$1"; return; }
  local days=$((($(date +%s) - $(date -d "$time" +%s)) / 86400))
  printf '%-20s %s %d days ago, at %s\n' "$1" "$result" "$days" "${commit:0:8}${commit:40}"
}
