# SPDX-License-Identifier: Apache-2.0
"""A real Kubernetes API server with its etcd, for the fixture `api_server` (conftest.py).

It validates, sets defaults, enforces RBAC, and enforces Pod Security "restricted" outside kube-system. There is no
controller and no node: a Deployment gets no pods, nothing becomes ready, and a deleted namespace or volume claim stays
in the state Terminating. So give each test a namespace of its own, or call `reset`.

The custom resources of KEDA and the operators are checked against the CRDs in MILLRACE_SCHEMAS (see test_schemas.py).
Those whose CRD is not there, such as cert-manager's, are accepted with any fields.
"""
import contextlib
import json
import os
import secrets
import shutil
import subprocess

import pytest
import requests

from fleet.folder import free_port
from fleet.process import Process, Program
from harness import eventually
from manifests import SCHEMAS

CRDS = SCHEMAS / "crds"
LOOPBACK = "127.0.0.1"
SERVICE_RANGE, SERVICE_ADDRESS = "10.96.0.0/16", "10.96.0.1"  # pods reach the API server at the range's first address
# The custom resources that Millrace's manifests use: API version -> kinds.
CUSTOM_KINDS = {
    "keda.sh/v1alpha1": ("ScaledObject", "ScaledJob", "TriggerAuthentication"),
    "rabbitmq.com/v1beta1": ("RabbitmqCluster",),
    "monitoring.coreos.com/v1": ("PodMonitor", "ServiceMonitor", "PrometheusRule", "Probe"),
    "cert-manager.io/v1": ("Certificate", "Issuer"),
}
POD_SECURITY = {
    "apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration",
    "defaults": {"enforce": "restricted", "warn": "restricted"}, "exemptions": {"namespaces": ["kube-system"]},
}
# Where each kind keeps the template of its pods.
TEMPLATES = {
    "Deployment": ("template",), "StatefulSet": ("template",), "DaemonSet": ("template",), "Job": ("template",),
    "CronJob": ("jobTemplate", "spec", "template"), "ScaledJob": ("jobTargetRef", "template"),
}


def need(*programs):
    for program in programs:
        if not shutil.which(program):
            pytest.skip(f"{program} is not installed")


def crd_without_schema(api_version, kind):
    group, version = api_version.split("/")
    plural = f"{kind.lower()}s"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": version, "served": True, "storage": True, "schema": schema}]}}


def open_object(**properties):
    """For the schema of a CRD: an object that may also have other fields."""
    return {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": properties}


def pod_of(owner):
    """The pod that the owner's controller would create."""
    template = owner["spec"]
    for field in TEMPLATES[owner["kind"]]:
        template = template[field]
    claims = [claim["metadata"]["name"] for claim in owner["spec"].get("volumeClaimTemplates", ())]
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claims]
    name = f"{owner['kind'].lower()}-{owner['metadata']['name']}"
    return {"apiVersion": "v1", "kind": "Pod", "metadata": dict(template.get("metadata", {}), name=name),
            "spec": dict(template["spec"], volumes=template["spec"].get("volumes", []) + volumes)}


class ApiServer:
    """`env` is the whole environment for kubectl, helm and the scripts of deploy/, as the cluster's administrator."""

    def __init__(self, folder, address):
        self.folder, self.address = folder, address
        self.port = free_port()
        self.url = f"https://{address}:{self.port}"
        self.certificate, self.key = folder / "server.crt", folder / "server.key"
        self.token = secrets.token_hex(16)
        self.env = {"PATH": os.environ["PATH"], "HOME": str(folder), "KUBECONFIG": str(folder / "kubeconfig")}
        self._processes = []

    def run(self, *words, stdin=None, check=True, env=None):
        """Runs a program against this server, with `env` added to its environment. Returns its CompletedProcess."""
        done = subprocess.run([str(word) for word in words], input=stdin or "", env=self.env | (env or {}),
                              capture_output=True, text=True, check=False, timeout=600)
        assert not (check and done.returncode), f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}"
        return done

    def kubectl(self, *words, **options):
        return self.run("kubectl", *words, **options)

    def get(self, namespace, *words):
        """What `kubectl get` finds: the object if `words` name one, else a list of objects."""
        found = json.loads(self.kubectl("-n", namespace, "get", *words, "-o", "json").stdout)
        return found.get("items", found)

    def apply(self, *objects):
        listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": objects})
        self.kubectl("apply", "--server-side", "-f", "-", stdin=listed)

    def request(self, method, path, token=None, content_type="application/json", **options):
        """Calls the API as the administrator, or as the holder of `token`."""
        headers = {"Authorization": f"Bearer {token or self.token}", "Content-Type": content_type}
        with requests.Session() as session:
            session.trust_env = False
            return session.request(method, self.url + path, headers=headers, verify=str(self.certificate), timeout=120,
                                   **options)

    def admit_pods(self, namespace):
        """Creates a pod from each pod template of the namespace as a dry run, since Pod Security refuses only pods.
        Asserts that none is refused, and returns their owners as "KIND/NAME"."""
        base = f"/api/v1/namespaces/{namespace}"
        self.request("POST", f"{base}/serviceaccounts", json={"metadata": {"name": "default"}})  # a controller's task
        owners = {f"{one['kind']}/{one['metadata']['name']}": one for one in self.get(namespace, ",".join(TEMPLATES))}
        answers = {name: self.request("POST", f"{base}/pods?dryRun=All&fieldValidation=Strict", json=pod_of(owner))
                   for name, owner in owners.items()}
        refused = {name: answer.json()["message"] for name, answer in answers.items() if not answer.ok}
        assert not refused, refused
        return set(owners)

    def start(self, name, *arguments):
        """Starts a program that is killed when the server stops. Its output goes to NAME.log in the folder."""
        process = Process(Program(name, [name, *map(str, arguments)], self.env, str(self.folder / f"{name}.log")))
        self._processes.append(process)
        return process

    def reset(self):
        """Starts a new cluster that has nothing but the CRDs. Takes some seconds."""
        self.stop()
        shutil.rmtree(self.folder / "etcd", ignore_errors=True)
        self._start_api_server(self._start_etcd())
        self._install_crds()

    def stop(self):
        while self._processes:
            self._processes.pop().kill()

    def write_configuration(self):
        self.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=test",
                 "-addext", f"subjectAltName=IP:{self.address},IP:{SERVICE_ADDRESS}",
                 "-keyout", self.key, "-out", self.certificate)
        (self.folder / "tokens").write_text(f"{self.token},admin,admin,system:masters\n")
        (self.folder / "admission.json").write_text(json.dumps({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration",
            "plugins": [{"name": "PodSecurity", "configuration": POD_SECURITY}]}))
        cluster = {"server": self.url, "certificate-authority": str(self.certificate)}
        (self.folder / "kubeconfig").touch(mode=0o600)
        (self.folder / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}]}))

    def _start_etcd(self):
        clients, peers = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.start("etcd", f"--data-dir={self.folder / 'etcd'}", f"--listen-client-urls={clients}",
                   f"--advertise-client-urls={clients}", f"--listen-peer-urls={peers}",
                   f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}")
        return clients

    def _start_api_server(self, etcd):
        reconciler = "none" if self.address == LOOPBACK else "lease"  # Endpoints may not name loopback
        server = self.start(
            "kube-apiserver", f"--etcd-servers={etcd}", f"--bind-address={self.address}", f"--secure-port={self.port}",
            f"--advertise-address={self.address}", f"--endpoint-reconciler-type={reconciler}",
            f"--kubelet-client-certificate={self.certificate}", f"--kubelet-client-key={self.key}",
            "--kubelet-preferred-address-types=InternalIP",
            f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={self.key}",
            f"--token-auth-file={self.folder / 'tokens'}", "--authorization-mode=RBAC",
            f"--admission-control-config-file={self.folder / 'admission.json'}",
            f"--service-cluster-ip-range={SERVICE_RANGE}", "--service-account-issuer=https://kubernetes.default.svc",
            f"--service-account-key-file={self.key}", f"--service-account-signing-key-file={self.key}")

        def is_ready():
            if not server.is_alive():
                pytest.fail(f"kube-apiserver has ended: {(self.folder / 'kube-apiserver.log').read_text()[-2000:]}")
            return self.request("GET", "/readyz").ok and self.request("GET", "/api/v1/namespaces/default").ok

        eventually(is_ready, deadline=120, every=0.2, what="kube-apiserver is ready")

    def _install_crds(self):
        created = self.kubectl("create", "-f", CRDS, "-o", "name").stdout if CRDS.is_dir() else ""
        others = (crd_without_schema(api, kind) for api, kinds in CUSTOM_KINDS.items() for kind in kinds)
        self.apply(*(crd for crd in others if crd["metadata"]["name"] not in created))
        eventually(self._serves_custom_kinds, deadline=60, every=0.2, what="the CRDs are served")

    def _serves_custom_kinds(self):
        return all(self.request("GET", f"/apis/{api}/{kind.lower()}s").ok
                   for api, kinds in CUSTOM_KINDS.items() for kind in kinds)


@contextlib.contextmanager
def running(folder, address=LOOPBACK):
    """The caller must be in a network namespace without a route out."""
    need("kubectl", "etcd", "kube-apiserver")
    server = ApiServer(folder, address)
    server.write_configuration()
    try:
        server.reset()
        yield server
    finally:
        server.stop()
        shutil.rmtree(folder / "etcd", ignore_errors=True)
