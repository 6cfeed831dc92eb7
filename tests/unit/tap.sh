# shellcheck shell=bash
# Reports the cases of the scripts that test the project's own tools.

cases=0 failures=0

# expect TITLE STATUS PATTERN COMMAND...: the command exits with STATUS, and its output matches the extended regular expression.
expect() {
    local status=0 output
    output=$("${@:4}" 2>&1) || status=$?
    cases=$((cases + 1))
    if [[ $status = "$2" && $output =~ $3 ]]; then
        echo "ok $cases - $1"
    else
        echo "not ok $cases - $1"
        printf '%s\n' "expected: exit $2, /$3/" "found:    exit $status" "$output" | sed 's/^/#     /'
        failures=$((failures + 1))
    fi
}

done_testing() {
    echo "1..$cases"
    exit $((failures > 0))
}
