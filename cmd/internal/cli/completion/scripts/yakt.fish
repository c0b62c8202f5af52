# Completion of yakt for fish. Where yakt suggests nothing, fish suggests files.
function __yakt_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    $words[1] __complete $words[2..-1] "$current" 2>/dev/null
end
complete -c yakt -f -n 'count (__yakt_complete) >/dev/null' -a '(__yakt_complete)'
