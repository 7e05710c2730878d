# SPDX-License-Identifier: Apache-2.0
# For deploy/apply: prints what an overlay must change in its ScaledObjects, and then exits with 1. KEDA would accept
# them, and scale by a wrong number. The variable namespace is the fleet's. Relies on kubectl's indentation.

function refuse(remedy) {
    print field[0, "name"] ": " remedy
    failed = 1
}

# field[N, KEY] is a value of the Nth trigger, or with N = 0 of the rest of the object.
function check(    n, formula, is_shipped, host, at, name, queue, slots, factor) {
    formula = field[0, "formula"]
    is_shipped = formula ~ /^(slots [?][?] jobs|max[(]slots [?][?] jobs [?][?] 1, hours [*] [0-9]+ [)])$/
    host = "http://millrace-api-scaling." namespace ".svc"
    at["jobs"] = at["slots"] = -1
    for (n = 1; n <= triggers; n++) {
        at[name = field[n, "name"]] = n
        if (field[n, "url"] ~ /^http:\/\/millrace-api-[a-z]+\./ && index(field[n, "url"], host) != 1)
            refuse("set the url of trigger " n - 1 " to " host ":9090/scaling")
        if (is_shipped && field[n, "type"] !~ /^(cpu|memory)$/ && (name !~ /^(jobs|slots|hours)$/ || !index(formula, name)))
            refuse("the formula ignores trigger " n - 1 ". Name it there, as hpa/components/calendar does, or " WITHOUT)
    }
    if (is_shipped && (at["slots"] < 0 || field[at["jobs"], "mode"] != "QueueLength"))
        refuse("the formula needs the triggers slots, and jobs with the mode QueueLength. Keep them, or " WITHOUT)
    if (field[0, "behavior"] == "scalingModifiers" ? formula == "" : is_shipped)
        refuse("the formula and the fallback of hpa/scaling.yaml need each other. Keep both, or " WITHOUT)
    if (at["slots"] < 0 || field[at["jobs"], "mode"] != "QueueLength") return

    slots = field[at["jobs"], "value"]
    factor = match(formula, /[0-9]+ [)]$/) ? substr(formula, RSTART, RLENGTH - 2) : slots
    if (field[at["slots"], "targetValue"] != slots || is_shipped && (field[0, "target"] != slots || factor != slots))
        refuse("give value, targetValue, scalingModifiers.target and any factor of hours the same number, the slots of a pod")
    queue = field[at["jobs"], "queueName"]
    if (queue !~ /^\^millrace\\\.[a-z0-9_]+\(/) return
    gsub(/^\^millrace\\\.|\(.*/, "", queue)
    if (field[at["slots"], "valueLocation"] != "kinds." queue ".slots")
        refuse("set valueLocation of the trigger slots to kinds." queue ".slots")
}

function finish_document() {
    if (field[0, "kind"] == "ScaledObject") check()
    split("", field)
    triggers = 0
}

BEGIN { WITHOUT = "remove spec.fallback and spec.advanced.scalingModifiers" }
/^---/ { finish_document() }
/^(  )?[a-z]/ { in_triggers = $1 == "triggers:" }
in_triggers && sub(/^  - /, "    ") { triggers++ }
/^ *[A-Za-z]+: / && !(in_triggers && /^      name:/) { # that one is of authenticationRef
    key = substr($1, 1, length($1) - 1)
    value = $0
    gsub(/^[^:]*: ["']?|["']$/, "", value)
    if (!((in_triggers * triggers, key) in field)) field[in_triggers * triggers, key] = value
}
END {
    finish_document()
    exit failed
}
