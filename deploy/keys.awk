# SPDX-License-Identifier: Apache-2.0
# Prints "LINE NAME HASH ROLE [OPTION]..." for each key of a key file; api/auth/keyfile.c defines the format. A key without a
# name is listed under the first 12 digits of its hash. A line that cannot be read is printed as "LINE" alone.
function is_hash(text) { return length(text) == 64 && text !~ /[^0-9a-fA-F]/ }
function is_role(text) { return text ~ /^(submit|read|admin|worker)$/ }

{
    sub(/\r$/, "")
    sub(/(^|[ \t])#.*/, "")
    sub(/^[ \t]+/, "")
    sub(/[ \t]+$/, "")
    if ($0 == "") next
    name = ""
    if (!is_hash($1) && match($0, /^[^:]+:[ \t]*/)) {
        name = substr($0, 1, index($0, ":") - 1)
        $0 = substr($0, RLENGTH + 1)
        gsub(/[ \t]/, "_", name)
    }
    count = split($0, word, /[ \t:]+/)
    at = 2
    if (count > 1 && substr($0, 65) !~ /^[ \t]*:/ && !is_role(word[2])) { # the file name that sha256sum prints
        if (name == "" && count > 2) name = word[2]
        sub(/^\*/, "", name)
        at = 3
    }
    role = at <= count ? word[at] : "admin"
    if (!is_hash(word[1]) || !is_role(role) || name ~ /^(;|\/\/)/) {
        print NR
        next
    }
    hash = tolower(word[1])
    printf "%d %s %s %s", NR, (name == "" ? substr(hash, 1, 12) : name), hash, role
    while (++at <= count) printf " %s", word[at]
    print ""
}
