#!/usr/bin/env bash
# References in comments and pages, checked. --help says which.
set -euo pipefail
export LC_ALL=C.UTF-8 # Sorting and ranges of letters depend on the locale.

usage() {
    cat <<'TEXT'
usage: scripts/check/check-references.sh [DIR]

What comments and pages name must exist:

  file.c  folder/file.h  page.md   a file of this tree: in the folder of the file that names it, below src/, or from the
                                   top. In a comment a name without a folder may be any file's
  [text](page.md#section)          a page, and a section of it
  page.md, "Section"               the same in a comment
  NAME section 3                   a page NAME or NAME.md (papers are written like Dynamo, or listed below)
  `file.c`, `name`                 in a page, a function that the file defines
  `file.c`: ... `name()`           the same for each name() in the rest of the paragraph, list item or table row

Prints each dead reference as FILE:LINE: what; exits 1 when there is any. DIR: this tree instead of the repository
(tests/unit/checks_test.sh plants dead references in one).
TEXT
}
[ "${1:-}" != --help ] || { usage; exit; }
cd "${1:-$(dirname "$0")/../..}"

# What is named and is no file of ours: written at run time, of the system or of another project, or an example. Globs.
FOREIGN="*.pb-c.h *.pb-c.c kv_plugin.c app.c cmocka.h uv.h memberlist.go"
PAPERS="SWIM RFC"

mapfile -t files < <(find src include proto tests scripts docs .ci Makefile README.md -type f ! -path '*/corpus/*' 2>/dev/null | LC_ALL=C sort)
mapfile -t texts < <(printf '%s\n' "${files[@]}" | grep -E '\.(c|h|md|sh|proto|awk)$|^Makefile$')
mapfile -t pages < <(printf '%s\n' "${texts[@]}" | grep '\.md$')

printf '%s\n' "${files[@]}" | awk -v foreign="$FOREIGN" -v papers="$PAPERS" '
    function dead(what) { print FILENAME ":" FNR ": " what; found = 1 }

    # As GitHub makes them: lower case, punctuation gone, blanks to hyphens.
    function anchor(heading) {
        heading = tolower(heading)
        gsub(/`/, "", heading)
        gsub(/[^a-z0-9 _-]/, "", heading)
        gsub(/ /, "-", heading)
        return heading
    }

    # "a/b/../c" -> "a/c"
    function plain(path) {
        gsub(/\/\.\//, "/", path)
        sub(/^\.\//, "", path)
        while (sub(/(^|[^\/]+\/)\.\.\//, "", path)) {}
        return path
    }

    function is_foreign(name, i) {
        sub(/.*\//, "", name)
        for (i = 1; i <= foreigns; i++) if (name ~ foreign_of[i]) return 1
        return 0
    }

    # The file that a name stands for, "" if there is none.
    function find(name, bare, i) {
        for (i = 1; i <= 4; i++) {
            place = (i == 1 ? folder : i == 2 ? "src/" : i == 3 ? "" : "include/") name
            place = plain(place)
            if (place in exists) return place
        }
        return bare && name !~ /\// && name in base ? base[name] : ""
    }

    function names(text, name, before) {
        folders(text)
        while (match(text, /[A-Za-z0-9_.*\/-]*[A-Za-z0-9_]\.(c|h|md|sh|proto|awk)/)) {
            name = substr(text, RSTART, RLENGTH)
            before = RSTART > 1 ? substr(text, RSTART - 1, 1) : " "
            text = substr(text, RSTART + RLENGTH)
            if (text ~ /^[A-Za-z0-9_(-]/ || text ~ /^\.[a-z]/ || before ~ /[<$}%~{:]/ || name ~ /[*]|^\/|[A-Z][A-Z].*\.[chs]/) continue
            if (find(name, 1) == "" && !is_foreign(name)) dead("there is no file " name)
        }
    }

    function folders(text, name, before) {
        while (match(text, /(src|include|proto|tests|scripts|docs)\/[a-z_\/]*[a-z]/)) {
            name = substr(text, RSTART, RLENGTH)
            before = RSTART > 1 ? substr(text, RSTART - 1, 1) : " "
            text = substr(text, RSTART + RLENGTH)
            if (before !~ /[A-Za-z0-9_\/}.-]/ && text !~ /^([A-Z0-9_*{<$-]|\.[a-z]|\/[A-Z*{<$])/ && !(name in exists))
                dead("there is no folder " name)
        }
    }

    function section_of(page, heading) {
        if (page in exists && !((page, anchor(heading)) in section)) dead(page " has no section \"" heading "\"")
    }

    # Sections are looked for when a comment is whole, since it may break anywhere.
    function whole(text, name, rest, heading, word) {
        rest = text
        while (match(rest, /[A-Za-z0-9_.\/-]+\.md, "[^"]+"/)) {
            name = substr(rest, RSTART, RLENGTH)
            rest = substr(rest, RSTART + RLENGTH)
            heading = name
            sub(/^[^"]*"/, "", heading)
            sub(/"$/, "", heading)
            sub(/, ".*/, "", name)
            section_of(find(name, 0), heading)
        }
        rest = text
        while (match(rest, /[A-Z][A-Z]+ sections? [0-9]/)) {
            word = substr(rest, RSTART, RLENGTH)
            rest = substr(rest, RSTART + RLENGTH)
            sub(/ .*/, "", word)
            if (!(word in paper) && !(word in exists) && !((word ".md") in exists)) dead("there is no page " word)
        }
    }

    function links(text, target, page, part) {
        while (match(text, /\]\([^)]+\)/)) {
            target = substr(text, RSTART + 2, RLENGTH - 3)
            text = substr(text, RSTART + RLENGTH)
            if (target ~ /^[a-z]+:/) continue
            part = target ~ /#/ ? target : ""
            sub(/^[^#]*#/, "", part)
            page = target
            sub(/#.*/, "", page)
            page = page == "" ? FILENAME : plain(folder page)
            sub(/\/$/, "", page)
            if (!(page in exists)) dead("there is no file " target)
            else if (part != "" && !((page, part) in section)) dead("there is no section " target)
        }
    }

    # A definition begins in the first column, and reaches its brace before any semicolon. Calls and prototypes do not.
    function read_definitions(file, line, name) {
        was_read[file]
        while ((getline line < file) > 0) {
            if (line ~ /^[a-z]/ && match(line, /[a-z_0-9]+\(/)) name = substr(line, RSTART, RLENGTH - 1)
            if (line ~ /^[{]/) defined[file, name]
            if (line ~ /;/) name = ""
        }
        close(file)
    }

    function function_of(file, name) {
        if (file == "") return
        if (!(file in was_read)) read_definitions(file)
        if (!((file, name) in defined)) dead(file " defines no function " name)
    }

    # The subject is the file that a colon has introduced. It lasts beyond the end of the line.
    function functions(text, code) {
        if (text ~ /^ *($|[-|#]|[0-9]+\. )/) subject = ""
        while (match(text, /`[^`]+`/)) {
            code = substr(text, RSTART + 1, RLENGTH - 2)
            text = substr(text, RSTART + RLENGTH)
            if (sub(/\(\)$/, "", code)) function_of(subject, code)
            if (code !~ /\.[ch]$/) continue
            if (text ~ /^(\]\([^)]*\))?:/) subject = find(code, 1)
            else if (match(text, /^, `[a-z_0-9]+`/)) function_of(find(code, 1), substr(text, 4, RLENGTH - 4))
        }
    }

    BEGIN {
        foreigns = split(foreign, foreign_of, " ")
        for (i = 1; i <= foreigns; i++) {
            gsub(/\./, "[.]", foreign_of[i])
            gsub(/\*/, ".*", foreign_of[i])
            foreign_of[i] = "^" foreign_of[i] "$"
        }
        for (i = split(papers, words, " "); i > 0; i--) paper[words[i]]
    }

    # First the list of files, then the sections of the pages, then everything.
    FILENAME == "-" {
        exists[$0]
        name = $0
        sub(/.*\//, "", name)
        base[name] = $0
        while (sub(/\/[^\/]*$/, "")) exists[$0]
        next
    }
    FNR == 1 {
        folder = FILENAME
        if (!sub(/[^\/]*$/, "", folder)) folder = ""
        page = FILENAME ~ /\.md$/
        c = FILENAME ~ /\.[ch]$|\.proto$/
        inside = fenced = 0
        comment = subject = ""
    }
    pass == 1 {
        if (/^```/) fenced = !fenced
        if (!fenced && /^#+ /) {
            sub(/^#+ /, "")
            section[FILENAME, anchor($0)]
        }
        next
    }
    page {
        names($0)
        links($0)
        functions($0)
        if (/^$/) { whole(comment); comment = "" } else comment = comment " " $0
        next
    }
    c {
        line = $0
        while (line != "") {
            if (!inside) {
                if (match(line, /\/\/.*|\/\*/) == 0) break
                inside = substr(line, RSTART, 2) == "/*"
                line = substr(line, RSTART + 2)
            }
            end = inside ? index(line, "*/") : 0
            text = end ? substr(line, 1, end - 1) : line
            sub(/^ *\* ?/, "", text)
            names(text)
            comment = comment " " text
            if (inside && !end) break
            whole(comment)
            comment = ""
            inside = 0
            line = end ? substr(line, end + 2) : ""
        }
        next
    }
    /^[ \t]*#/ {
        names($0)
        sub(/^[ \t]*#/, "")
        comment = comment " " $0
        next
    }
    comment != "" { whole(comment); comment = "" }
    END { exit found }' - pass=1 "${pages[@]}" pass=2 "${texts[@]}"
