# SPDX-License-Identifier: Apache-2.0
"""Stands in for kubectl, docker, minikube, kind and curl in tests of the scripts: says what a cluster would, as far as the
scripts ask, remembers what it was told to make, and writes down every call.

STAND_IN_STATE is its folder: `calls` has a line for each call, `secrets/NAMESPACE/NAME/KEY` what was made; `cluster` says what kind of
cluster it is, `version` its minor version, `keda` whether KEDA is there, in part or whole, and `unreachable` that its nodes
are not; what contains `broken` fails. `node` and `port` are the gateway's address, `python` is what a program prints, and
`own-programs` says that an overlay has added workers for programs. `health` is that of KEDA's triggers. `authority` is
cert-manager's ca.crt, and `own-tls` says that an overlay has added TLS. `address` is this machine's public one.
`deployments` and `scaledobjects` are the names of the built-in kinds' workers in an existing fleet.
"""
import base64
import json
import os
import pathlib
import re
import shutil
import signal
import sys

STATE = pathlib.Path(os.environ["STAND_IN_STATE"])
ADDRESS_SERVICE = "https://checkip.amazonaws.com"
NODES = {"minikube": ("mill", ""), "kind": ("", "kind://docker/mill/mill-control-plane"), "other": ("", "cloud://1")}


def said(name, otherwise=""):
    file = STATE / name
    return file.read_text() if file.exists() else otherwise


def options(arguments):
    return dict(one.lstrip("-").split("=", 1) for one in arguments if one.startswith("--") and "=" in one)


def kubectl(arguments):
    namespace = ""
    if arguments[0] == "-n":
        namespace, arguments = arguments[1], arguments[2:]
    line = " ".join(arguments)
    if said("broken", "nothing of all") in line:
        return "that does not work today"
    if is_about_tls(line):
        return answer_about_tls(line)
    if arguments[:2] == ["create", "secret"]:
        return create_secret(STATE / "secrets" / namespace / arguments[3], options(arguments)["from-file"])
    if arguments[:2] == ["get", "secret"] and "jsonpath=" in line:
        return print(secret_fields(STATE / "secrets" / namespace / arguments[2], line.partition("jsonpath=")[2]), end="")
    if is_about_builtin(line):
        return print(said(f"{arguments[1]}s", "scaledobjects.keda.sh" * (arguments[1] == "crd" and bool(said("scaledobjects")))))
    if line.startswith("get deployment millrace-worker-run"):
        return print(run_workers(), end="")
    if arguments[:2] == ["patch", "secret"]:
        for key, value in json.loads(pathlib.Path(options(arguments)["patch-file"]).read_text())["data"].items():
            (STATE / "secrets" / namespace / arguments[2] / key).write_bytes(base64.b64decode(value))
        return None
    if arguments[:2] == ["get", "secret"]:
        return print(f"secret/{arguments[2]}" if (STATE / "secrets" / namespace / arguments[2]).exists() else "")
    if line.startswith("create --save-config -f"):
        return (STATE / re.search(r"kind: Namespace\nmetadata:\n  name: (\w+)", pathlib.Path(arguments[3]).read_text())[1]).touch()
    if arguments[:2] == ["get", "namespace"]:
        is_there = arguments[2] == "default" or (STATE / arguments[2]).exists()
        return print(f"namespace/{arguments[2]}" if is_there else "")
    if line == "get deployment keda-operator":
        return None if namespace == "keda" and said("keda") else 1
    if line == "get apiservice v1beta1.external.metrics.k8s.io":
        return None if said("keda") == "whole" else 1
    if line.startswith("apply --server-side") and "keda" in line:
        return (STATE / "keda").write_text("whole") and None
    if line == "get --raw /version":
        return print(json.dumps({"major": "1", "minor": said("version", "34")}))
    if arguments[:2] == ["get", "nodes"]:
        minikube, provider = NODES[said("cluster", "minikube")]
        return print(said("node", "192.0.2.9 2001:db8::9") if "InternalIP" in line else minikube if "minikube" in line else provider, end="")
    if arguments[0] == "kustomize":
        return print("kind: Deployment\nmetadata:\n  name: millrace-api\n  namespace: default")
    if arguments[:2] == ["get", "service"]:
        return print(said("port", "30123"), end="")
    if arguments[:2] == ["apply", "-k"]:
        return shutil.copy(pathlib.Path(arguments[2]) / "kustomization.yaml", STATE / "applied.yaml") and None
    if arguments[0] == "port-forward":
        return tunnel()
    if ".status.health" in line:
        return print(said("health", "Happy Happy"), end="")
    if line == "config current-context":
        return print("test")
    if line.startswith("config view --minify"):
        return print(said("namespace-of-context"), end="")
    known = re.match(r"wait --for=condition=(Available deployment --all|Ready scaledobject -l \S+)|rollout status \S+|"
                     r"get (pod|deployment) -l|get statefulset|get configmap -o name|get crd|annotate pod|"
                     r"delete (horizontalpodautoscaler|scaled|trigger)", line)
    return None if known else f"the scripts' kubectl {line} is not foreseen"


def is_about_builtin(line):
    """The questions of deploy/workers.sh."""
    return re.search(r"get \w+ millrace-worker-builtin millrace-worker-matrix |get crd \S+ --ignore-not-found -o name", line)


def is_about_tls(line):
    return re.search(r"tls-names|validatingwebhook|cert-manager\.yaml|certificate[./]|millrace-api-tls", line)


def answer_about_tls(line):
    if "tls-names" in line:
        names = "".join(re.findall(r"millrace/tls-names: (\S+)", said("applied-millrace.yaml")))
        plain = "".join(re.findall(r"millrace/plain-http: (\S+)", said("applied-millrace.yaml")))
        return print(names, plain, "MILLRACE_TLS_CERT_FILE" * bool(names or (STATE / "own-tls").exists()), sep=":", end="")
    if "validatingwebhook" in line:
        return print(said("webhooks"))
    if "cert-manager.yaml" in line:
        return (STATE / "webhooks").write_text("cert-manager-webhook") and None
    if "millrace-api-tls" in line:
        print(base64.b64encode(said("authority", "the authority").encode()).decode(), end="")
    return None if said("webhooks") else 'no matches for kind "Certificate"'


def secret_fields(place, template):
    def encoded(match):
        return base64.b64encode((place / match[1]).read_bytes()).decode() if (place / match[1]).exists() else ""

    return re.sub(r"\{\.data\.(\w+)\}", encoded, template.replace("{.metadata.resourceVersion}", "1"))


def run_workers():
    """Their Deployment's name and its label millrace/python, after deploy/local or deploy/up."""
    if "components/python" in said("applied.yaml") or "millrace/python" in said("applied-millrace.yaml"):
        return "millrace-worker-run:true"
    return "millrace-worker-run:" if (STATE / "own-programs").exists() else ""


def tunnel():
    """Stays until somebody ends it, as the real one does."""
    print("Forwarding from 127.0.0.1:45678 -> 8080", flush=True)
    signal.pause()


def create_secret(place, folder):
    if place.exists():
        return f"secret {place.name} already exists"
    return shutil.copytree(folder, place) and None


def docker(arguments):
    if (STATE / "docker-stopped").exists():
        return "Cannot connect to the Docker daemon"
    if arguments[0] == "build" and os.environ.get("BUILDX_NO_DEFAULT_ATTESTATIONS") != "1":
        return "such an image has another name each time"
    if arguments[:2] == ["image", "inspect"]:
        print("sha256:" + said("image", "0123456789abcdef") * 4)


def curl(arguments):
    url = arguments[-1] if arguments[-1].startswith("http") else next(one for one in arguments if one.startswith("http"))
    if url == ADDRESS_SERVICE:
        return print(said("address", "203.0.113.7/32").partition("/")[0])
    if "192.0.2.9" in url and (STATE / "unreachable").exists():
        return 7
    if url.startswith("https:") and pathlib.Path(os.environ["CURL_CA_BUNDLE"]).read_text() != said("authority", "the authority"):
        return 60
    answers = {"matrix_multiplication": '{"id":"019"}', "/programs?": '{"id":"6c1b"}', "/jobs/run?": '{"id":"01a"}',
               "/jobs/command?": '{"id":"01b"}', "/jobs/01b/": said("sorted", "a\nb\n"), "/jobs/01a/": said("python", "3.11\n")}
    answer = next((text for part, text in answers.items() if part in url), said("product", '{"C":[[19,22],[43,50]]}'))
    pathlib.Path(arguments[arguments.index("-o") + 1]).write_text("ready" if "readyz" in url else answer)
    return 0


if __name__ == "__main__":
    program = sys.argv[1]
    with open(STATE / "calls", "a", encoding="utf-8") as calls:
        print(program, *sys.argv[2:], file=calls)
    answer = {"kubectl": kubectl, "docker": docker, "curl": curl}.get(program, lambda _: None)
    sys.exit(answer(sys.argv[2:]))
