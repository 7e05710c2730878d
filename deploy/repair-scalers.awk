# SPDX-License-Identifier: Apache-2.0
# Copies rendered manifests, and repairs the ScaledObjects that do not fit the formula of hpa/scaling.yaml: those of an
# overlay that was written before there was a formula, or all of them on an older KEDA. deploy/apply runs it.
#
# Variables: old_keda is 1 if KEDA is older than 2.20; report names the file that gets one line per kind of repair.
# Exits with 1 if a ScaledObject cannot be repaired. Reads block-style YAML, as kubectl kustomize writes it.

# ---- one document: line[N] is its text, path[N] a name such as spec.triggers.0.type, field[PATH] the value ----

function parse(    n, text, indent, depth, column, prefix, items, key) {
    for (n = 1; n <= lines; n++) {
        text = line[n]
        indent = match(text, /[^ ]/)
        text = substr(text, indent)
        if (text ~ /^- /) { # a list item may have the indentation of its parent
            while (depth && column[depth] > indent) depth--
            key = prefix[depth]
            prefix[++depth] = key (items[key]++) "."
            column[depth] = indent + 1
            indent += 2
            text = substr(text, 3)
        }
        if (text !~ /^[^ ]+:( |$)/) { # a scalar item, or the rest of a long value
            path[n] = path[n - 1]
            continue
        }
        while (depth && column[depth] >= indent) depth--
        key = text
        sub(/:( .*)?$/, "", key)
        path[n] = prefix[depth] key
        prefix[++depth] = path[n] "."
        column[depth] = indent
        text = substr(text, length(key) + 3)
        gsub(/^["']|["']$/, "", text)
        field[path[n]] = text
    }
}

function set(name, value, why,    n) {
    if (field[name] == "" || field[name] == value) return
    for (n = 1; path[n] != name; n++) continue
    sub(/: .*/, ": \"" value "\"", line[n])
    field[name] = value
    note(why)
}

function drop(name,    n) {
    for (n = 1; n <= lines; n++) if (index(path[n] ".", name ".") == 1) delete line[n]
}

function note(why,    name) {
    name = field["metadata.name"]
    if (noted[why, name]++) return
    if (why in objects) name = objects[why] ", " name
    else notes[++note_count] = why
    objects[why] = name
}

# ---- repairs ----

# Fills trigger[NAME] with the path of each trigger that a formula can name.
function find_triggers(    n, at, name) {
    split("", trigger)
    for (n = 0; field[(at = "spec.triggers." n) ".type"] != ""; n++) {
        if (field[at ".type"] ~ /^(cpu|memory)$/) continue # these apply beside a formula
        name = field[at ".name"] == "" ? "number " n : field[at ".name"]
        if (field[at ".metadata.url"] ~ /^http:\/\/millrace-api-slots\./ && has_scaling_url) {
            drop(at)
            note("removed the trigger of the former component cores, which is built in now. Remove it from your overlay")
            continue
        }
        if (name in trigger) {
            note("two triggers are named " name ", which KEDA refuses. Rename or remove the one in your overlay")
            failed = 1
        }
        trigger[name] = at
    }
}

function repair_urls(    name, at, url, host) {
    host = "http://millrace-api-scaling." field["metadata.namespace"] ".svc"
    for (name in trigger) {
        url = field[at = trigger[name] ".metadata.url"]
        if (sub(/^http:\/\/millrace-api-(scaling|slots)\.[^.]+\.svc/, host, url))
            set(at, url, "pointed the trigger " name " at " host ". Patch its url in your overlay")
    }
}

# A ScaledObject that was copied from another kind's would read that kind's number.
function repair_kind(    queue) {
    queue = field[trigger["jobs"] ".metadata.queueName"]
    if (field[trigger["slots"] ".metadata.url"] !~ /\/scaling$/ || queue !~ /^\^millrace\\\.[a-z0-9_]+\(/) return
    gsub(/^\^millrace\\\.|\(.*/, "", queue)
    set(trigger["slots"] ".metadata.valueLocation", "kinds." queue ".slots",
        "set valueLocation of the trigger slots to kinds.KIND.slots for the queue's kind. Patch it in your overlay")
}

# The queue's trigger used to be the only place for the slots of a pod. A number that equals MILLRACE_SLOTS stays.
function repair_slots(    value, pod, why, target, formula) {
    value = field[trigger["jobs"] ".metadata.value"]
    if (value == "" || field[trigger["jobs"] ".metadata.mode"] != "QueueLength") return
    pod = pod_slots[field["spec.scaleTargetRef.name"]]
    why = "copied the slots of a pod from the trigger jobs to targetValue and the formula. Patch them in your overlay"
    target = trigger["slots"] ".metadata.targetValue"
    if (field[target] != pod) set(target, value, why)
    if (field[FORMULA] !~ SHIPPED) return
    if (field[TARGET] != pod) set(TARGET, value, why)
    formula = field[FORMULA]
    sub(/[0-9]+ \)$/, field[TARGET] " )", formula)
    set(FORMULA, formula, why)
}

# Why the shipped formula cannot stay, and the remedy; "" if it can.
function formula_problem(    name, has_hours) {
    if (old_keda) return "KEDA is older than 2.20. Upgrade it, or add the component no-formula"
    has_hours = field[FORMULA] ~ /hours/
    if (trigger["jobs"] == "" || trigger["slots"] == "" || (has_hours && !("hours" in trigger)))
        return "your overlay replaces the triggers that it names. Keep them, or add the component no-formula"
    for (name in trigger)
        if (name != "jobs" && name != "slots" && !(name == "hours" && has_hours))
            return "it would ignore your trigger " name ". Name that in the formula, as hpa/components/calendar does"
    if (field[trigger["jobs"] ".metadata.mode"] != "QueueLength")
        return "the trigger jobs does not count the queue's length. Restore its mode, or add the component no-formula"
    if (field[BEHAVIOR] != "scalingModifiers")
        return "it needs the fallback of hpa/scaling.yaml. Remove your own, or add the component no-formula"
    return ""
}

function repair_formula(    problem) {
    problem = field[FORMULA] ~ SHIPPED ? formula_problem() : ""
    if (problem != "") {
        drop("spec.advanced.scalingModifiers")
        note("removed the formula, so each waiting job asks for a slot: " problem)
    }
    if (field[BEHAVIOR] != "scalingModifiers") return
    if (problem != "") {
        drop("spec.fallback")
    } else if (old_keda || field[FORMULA] == "") {
        drop("spec.fallback")
        note("removed the fallback, which needs a formula and KEDA 2.20. Remove spec.fallback in your overlay")
    }
}

function finish_document(    n) {
    if (kind == "Deployment" || kind == "ScaledObject") parse()
    if (kind == "Deployment" && slots_line) pod_slots[field["metadata.name"]] = field[path[slots_line + 1]]
    if (kind == "ScaledObject") {
        find_triggers()
        repair_urls()
        repair_kind()
        repair_slots()
        repair_formula()
    }
    for (n = 1; n <= lines; n++) if (n in line) print line[n]
    split("", field)
    kind = lines = slots_line = has_scaling_url = 0
}

BEGIN {
    FORMULA = "spec.advanced.scalingModifiers.formula"
    TARGET = "spec.advanced.scalingModifiers.target"
    BEHAVIOR = "spec.fallback.behavior"
    SHIPPED = "^(slots [?][?] jobs|max[(]slots [?][?] jobs [?][?] 1, hours [*] [0-9]+ [)])$"
}
{ line[++lines] = $0 }
/^kind: / { kind = $2 }
/- name: MILLRACE_SLOTS$/ { slots_line = lines }
/ url: .*millrace-api-scaling\..*\/scaling/ { has_scaling_url = 1 }
/^---/ { finish_document() }
END {
    finish_document()
    for (n = 1; n <= note_count; n++) print objects[notes[n]] ": " notes[n] >report
    exit failed
}
