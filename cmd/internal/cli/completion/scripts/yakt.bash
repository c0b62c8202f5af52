# Completion of yakt for bash. Where yakt suggests nothing, bash suggests files.
_yakt() {
  local IFS=$'\n'
  # shellcheck disable=SC2207 # bash 3 has no mapfile
  COMPREPLY=($("${COMP_WORDS[0]}" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o default -F _yakt yakt
