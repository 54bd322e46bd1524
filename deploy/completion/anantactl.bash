# shellcheck shell=bash
# Completion of anantactl for bash. The program says what fits; where it says nothing, files do.
_anantactl() {
  local line=${COMP_LINE:0:COMP_POINT} words
  read -ra words <<< "$line" # not COMP_WORDS, which splits IPv6 addresses at their colons
  [[ $line != *' ' ]] || words+=('')
  mapfile -t COMPREPLY < <("${words[0]}" __complete "${words[@]:1}" 2> /dev/null)
  if [[ ${words[-1]} == *:* && $COMP_WORDBREAKS == *:* ]]; then
    COMPREPLY=("${COMPREPLY[@]#"${words[-1]%:*}":}") # bash replaces only what follows the last colon
  fi
}
complete -o default -F _anantactl anantactl
