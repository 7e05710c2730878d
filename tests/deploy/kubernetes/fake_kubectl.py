# SPDX-License-Identifier: Apache-2.0
"""A fake kubectl for fake_cluster.py. It stores objects, and treats autoscalers as a control plane with KEDA does.
`kubectl kustomize` is passed on to REAL_KUBECTL.

Its state is in the folder FAKE_KUBECTL_STATE:
    objects       all objects as JSON, KIND/NAME -> object
    calls         one line for each invocation
    no-keda       if this file exists, KEDA's resource kinds are unknown
    old-keda      if this file exists, KEDA is 2.19
    broker-away   if this file exists, `kubectl exec` fails
"""
import json
import os
import pathlib
import re
import subprocess
import sys

STATE = pathlib.Path(os.environ["FAKE_KUBECTL_STATE"])
KEDA = ("scaledobject", "scaledjob", "triggerauthentication")


def rendered(folder):
    return subprocess.run([os.environ["REAL_KUBECTL"], "kustomize", folder], capture_output=True, text=True,
                          check=True).stdout


def target(scaler):
    return scaler["spec"]["scaleTargetRef"]["name"]


def apply(objects, text):
    import yaml  # slow to load, and needed only here

    for new in yaml.load_all(text, yaml.CSafeLoader):
        kind, name = new["kind"].lower(), new["metadata"]["name"]
        if kind in KEDA and (STATE / "no-keda").exists():
            return f'no matches for kind "{new["kind"]}"'
        if kind == "deployment":
            before = objects.get(f"{kind}/{name}", {"spec": {"replicas": 1}})
            new["spec"].setdefault("replicas", before["spec"]["replicas"])
        if kind == "scaledobject":
            own = f"horizontalpodautoscaler/keda-hpa-{name}"
            if any(key.startswith("horizontal") and key != own and target(one) == target(new)
                   for key, one in objects.items()):
                return f"admission webhook denied the request: {target(new)} is already managed by an hpa"
            objects[own] = {"metadata": new["metadata"], "spec": {"scaleTargetRef": new["spec"]["scaleTargetRef"]}}
        objects[f"{kind}/{name}"] = new
    return None


def delete(objects, kind, names, options):
    for name in names:
        if not objects.pop(f"{kind}/{name}", None) and "--ignore-not-found" not in options:
            return f"{kind} {name} not found"
        if kind == "scaledobject":
            objects.pop(f"horizontalpodautoscaler/keda-hpa-{name}", None)
        if kind == "scaledjob" and "--cascade=orphan" not in options:
            objects.pop(f"job/{name}-running", None)
    return None


def get(objects, words, options):
    if words[0] == "crd":
        behaviors = ["static"] if (STATE / "old-keda").exists() else ["static", "scalingModifiers"]
        return "not found" if (STATE / "no-keda").exists() else print(json.dumps({"behavior": {"enum": behaviors}}))
    kinds = words[0].split(",")
    found = {key: one for key, one in objects.items() if key.split("/")[0] in kinds}
    if "app.kubernetes.io/name=millrace-api" in options:
        gateway = found.get("deployment/millrace-api")
        if gateway and "millrace/format" in options[-1]:
            return print(f'millrace/format: "{gateway["metadata"]["annotations"]["millrace/format"]}"', end="")
        sources = gateway["spec"]["template"]["spec"]["containers"][0]["envFrom"] if gateway else []
        return print(*(one["configMapRef"]["name"] for one in sources if "configMapRef" in one), end="")
    if "env[*].name" in " ".join(options):
        name = words[1] if words[1:] else "millrace-worker"
        return print(*(variable["name"] for key, one in found.items() if name in key
                       for variable in one["spec"]["template"]["spec"]["containers"][0]["env"]))
    if words == ["deployment", "millrace-api"]:
        metadata = found.get("deployment/millrace-api", {}).get("metadata")
        return metadata and print(f"millrace-api:{metadata.get('annotations', {}).get('millrace/mounted-by', '')}")
    if kinds == ["deployment"]:
        workers = {key: one for key, one in found.items() if "millrace-worker" in key}
        return print("".join(f"{one['metadata']['name']} {one['spec']['replicas']}\n" for one in workers.values()),
                     end="")
    if kinds == ["scaledobject"]:
        triggers = found.get("/".join(words), {}).get("spec", {}).get("triggers", [])
        return print(*(one["authenticationRef"]["name"] for one in triggers if "authenticationRef" in one), end="")
    if kinds == ["pod"]:
        return print("".join(f"{one['metadata']['name']} {one['spec']['containers'][0]['image']}\n"
                             for key, one in found.items() if "rabbitmq" in key), end="")
    if options[-2:] == ["-o", "name"]:
        return print("\n".join(found))
    return print("\n".join(re.findall(r"name: \S+", json.dumps(list(found.values())).replace('"', "").replace(",", " ")
                                      .replace("}", " "))))


def handle(arguments):
    if arguments[0] == "kustomize":
        return os.execv(os.environ["REAL_KUBECTL"], ["kubectl", *arguments])
    if arguments[0] == "-n":
        arguments = arguments[2:]
    verb, *rest = arguments
    at = next((index for index, one in enumerate(rest) if one.startswith("-")), len(rest))
    words, options = rest[:at], rest[at:]
    objects = json.loads((STATE / "objects").read_text())
    if verb == "get":
        return get(objects, words, options)
    if verb == "exec":
        return "no such container" if (STATE / "broker-away").exists() else None
    if verb == "apply":
        error = apply(objects, rendered(options[-1]) if "-k" in options else pathlib.Path(options[-1]).read_text())
    elif verb == "delete":
        error = delete(objects, words[0], words[1:], options)
    elif verb == "scale":
        objects["/".join(words)]["spec"]["replicas"] = int(options[0].split("=")[1])
        error = None
    else:
        error = f"kubectl {verb} is not implemented"
    (STATE / "objects").write_text(json.dumps(objects))
    return error


if __name__ == "__main__":
    with open(STATE / "calls", "a", encoding="utf-8") as calls:
        print(*sys.argv[1:], file=calls)
    sys.exit(handle(sys.argv[1:]))
