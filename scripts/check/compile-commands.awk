# Turns the output of `make --dry-run` into a JSON compilation database. Each compiler command ends with its source file.

function quoted(text) {
    gsub(/["\\]/, "\\\\&", text)
    return "\"" text "\""
}

BEGIN { printf "[" }

/ -c -o / {
    printf "%s\n  {\"directory\": %s, \"file\": %s, \"command\": %s}", count++ ? "," : "", quoted(directory), quoted($NF), quoted($0)
}

END {
    print "\n]"
    exit count == 0
}
