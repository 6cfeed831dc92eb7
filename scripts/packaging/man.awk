# A manual page out of what a program prints for --help:  PROGRAM --help | awk -v name=PROGRAM -v version=V -f man.awk
# Usage becomes the synopsis, lines that end in a colon are headings, options are tagged paragraphs, other indented
# lines stay as they are, and the rest is text.

function plain(s) {
    gsub(/\\/, "\\e", s)
    gsub(/-/, "\\-", s)
    if (s ~ /^[.']/) s = "\\&" s
    return s
}

# mode NAME: "text", "option" (its description goes on) or "verbatim".
function mode(next_mode) {
    if (now == "verbatim" && next_mode != "verbatim") print ".fi\n.in"
    if (now != "verbatim" && next_mode == "verbatim") print ".PP\n.nf\n.in 2n" # as wide as --help
    now = next_mode
}

function heading(s) {
    mode("text")
    sub(/^ +/, "", s)
    sub(/:$/, "", s)
    print (s ~ /^([Ee]xamples|Exit status$)/ ? ".SH " toupper(s) : ".SS " plain(s))
}

function option(s, at, tag) {
    mode("option")
    sub(/^ +/, "", s)
    at = match(s, /  +/)
    tag = at ? substr(s, 1, at - 1) : s
    print ".TP\n.B " plain(tag)
    if (at) print plain(substr(s, at + RLENGTH))
}

BEGIN { part = "usage" }

part == "usage" && (/^[Uu]sage: / || /^ /) {
    sub(/^[Uu]sage: |^ +or: +|^ +/, "")
    synopsis = synopsis plain($0) "\n"
    next
}
part == "usage" && /^$/ { next }

# The first paragraph: its first sentence names the program's purpose.
part == "usage" { part = "intro" }
part == "intro" && !/^$/ {
    intro = intro (intro ? " " : "") $0
    next
}
part == "intro" {
    part = "rest"
    purpose = intro
    sub(/[.:] .*|\.$/, "", purpose)
    printf ".TH %s 1 \"\" \"Gureum %s\" \"Gureum\"\n.SH NAME\n%s \\- %s\n", toupper(name), version, name, \
        plain(tolower(substr(purpose, 1, 1)) substr(purpose, 2))
    printf ".SH SYNOPSIS\n.nf\n%s.fi\n.SH DESCRIPTION\n%s\n", synopsis, plain(intro)
    next
}

# The output of `kvcli help`, indented by two: a usage line, a description, an empty line, and the options.
/^Each command:$/ { mode("text"); print ".SH COMMANDS"; part = "commands"; next }
part == "commands" {
    if (/^ *$/) {
        described = 1
    } else if (/^  [a-z]/) {
        usage = substr($0, 3)
        while (usage ~ /\|$/ && (getline) > 0) { sub(/^ +/, ""); usage = usage " " $0 }
        mode("text")
        print ".SS " plain(usage)
        described = 0
    } else if (described && /^      -/) {
        option($0)
    } else if (!described && /^        /) {
        option($0) # a table of subcommands or formats
    } else {
        if (!described && now == "option") { mode("text"); print ".PP" }
        sub(/^ +/, "")
        print plain($0)
    }
    next
}

/^Mandatory or optional arguments/ { skipped = 2 } # what getopt's users know
skipped > 0 { skipped--; next }

/^$/ { if (now != "option") mode("text"); space = 1; next }
/[^ ] Examples:$/ { sub(/ Examples:$/, ""); mode("text"); print ".PP\n" plain($0); $0 = "Examples:" }
/^ ?[^ ].*:$/ && (space || now != "text") { heading($0); space = 0; next }
/^ +-/ && (space || now != "verbatim") { option($0); space = 0; next }
/^          / && now == "option" { sub(/^ +/, ""); print plain($0); next }
/^ / {
    mode("verbatim")
    sub(/^  /, "")
    print plain($0)
    space = 0
    next
}
{
    paragraph = now != "text" || space
    mode("text")
    if (paragraph) print ".PP"
    space = 0
    print plain($0)
}

END { mode("text"); print ".SH SEE ALSO\n.BR gureum (1),\n.BR kvd (1),\n.BR kvcli (1),\n.BR kvcerts (1),\n.BR kvbench (1),\n.BR kvsim (1)" }
