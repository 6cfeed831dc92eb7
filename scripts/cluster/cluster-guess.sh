# shellcheck shell=bash
# The part of cluster.sh that answers an unknown command with the one that was probably meant; sourced by it.

COMMANDS=(up down clean status logs env host invite join leave grant revoke kill stop start pause resume partition heal wait latency
    add remove certs backups secret secure centre contrast help)

# is_typo_of WORD NAME: at most one letter is extra, missing, wrong, or swapped with the next letter.
is_typo_of() {
    local word=$1 name=$2
    while [[ -n $word && ${word:0:1} = "${name:0:1}" ]]; do word=${word:1} name=${name:1}; done
    [[ ${word:1} = "$name" || $word = "${name:1}" || ${word:1} = "${name:1}" || ${word:1:1}${word:0:1}${word:2} = "$name" ]]
}

unknown_command() {
    local name problem="unknown command '$COMMAND'"
    if [ "${COMMAND,,}" = restart ]; then
        [[ ${#ARGS[@]} -gt 0 && ! -e $RECORD ]] || wrong "$problem; to restart, run: $(line down) && $(line up)"
        wrong "$problem; to restart, run: $(line stop "${ARGS[@]}") && $(line start "${ARGS[@]}")"
    fi
    for name in "${COMMANDS[@]}"; do
        ! is_typo_of "${COMMAND,,}" "$name" || wrong "$problem; did you mean '$name'?"
    done
    wrong "$problem"
}
