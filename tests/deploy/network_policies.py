# SPDX-License-Identifier: Apache-2.0
"""Decides whether a set of network policies allows a connection."""

import ipaddress
from dataclasses import dataclass

from manifests import selects


@dataclass(frozen=True)
class End:
    """One end of a connection: a pod, by its labels and namespace, or an address. HERE is the fleet's namespace."""
    labels: tuple = ()
    namespace: str = ""
    address: str = "198.51.100.7"


HERE = "the fleet's"


def ours(name):
    return End((("app.kubernetes.io/name", name),), HERE, "10.0.0.9")


API, WORKER, BROKER, STORE = (ours(f"millrace-{name}") for name in ("api", "worker", "rabbitmq", "redis"))
KEDA, MONITORING, DNS, OTHER = (End((), name, "10.0.0.8") for name in ("keda", "monitoring", "kube-system", "others"))
ANYBODY, CLUSTER_API, METADATA = End(), End(address="172.20.0.1"), End(address="169.254.169.254")
DENIED = [
    (ANYBODY, WORKER, 9090), (ANYBODY, BROKER, 5672), (ANYBODY, STORE, 6379), (ANYBODY, API, 9090),
    (OTHER, API, 9090), (KEDA, WORKER, 9090), (WORKER, API, 9090),
    (OTHER, BROKER, 15672), (OTHER, STORE, 6379), (KEDA, STORE, 6379), (KEDA, BROKER, 5672), (MONITORING, STORE, 6379),
    (WORKER, API, 8080), (WORKER, BROKER, 15672), (WORKER, WORKER, 9090), (API, WORKER, 9090), (STORE, BROKER, 5672),
    (BROKER, STORE, 6379), (WORKER, ANYBODY, 443), (WORKER, METADATA, 80), (API, ANYBODY, 443), (API, CLUSTER_API, 443),
    (STORE, ANYBODY, 443), (WORKER, CLUSTER_API, 22),
]


def allows(cluster, source, target, port):
    """Both ends have a say, each where a policy selects it; about whom none speaks, all is allowed."""
    return says(cluster, source, "Egress", target, port) and says(cluster, target, "Ingress", source, port)


def policies_of(cluster, end, direction):
    return [one["spec"] for one in cluster.all("NetworkPolicy") if end.namespace == HERE
            and direction in one["spec"]["policyTypes"] and selects(one["spec"]["podSelector"], dict(end.labels))]


def says(cluster, end, direction, other, port):
    selecting = policies_of(cluster, end, direction)
    field, side = ("egress", "to") if direction == "Egress" else ("ingress", "from")
    return not selecting or any(
        has_port(rule, port) and (side not in rule or any(is_meant(peer, other) for peer in rule[side]))
        for spec in selecting for rule in spec.get(field, ()))


def allows_on_eks(cluster, source, address, port):
    """AWS's agent pools the exceptions of a pod's policies: only blocks within an excepted network open it again."""
    blocks = [(peer, rule) for spec in policies_of(cluster, source, "Egress") for rule in spec.get("egress", ())
              for peer in rule["to"] if "ipBlock" in peer]
    excepted = [ipaddress.ip_network(cidr) for peer, _ in blocks for cidr in peer["ipBlock"].get("except", ())]
    narrowest = max((one.prefixlen for one in excepted if ipaddress.ip_address(address) in one), default=0)
    return any(has_port(rule, port) and is_meant(peer, End(address=address))
               and ipaddress.ip_network(peer["ipBlock"]["cidr"]).prefixlen >= narrowest for peer, rule in blocks)


def has_port(rule, port):
    return any(one["port"] <= port <= one.get("endPort", one["port"]) for one in rule["ports"])


def is_meant(peer, end):
    if "ipBlock" in peer:
        is_in, *is_excepted = (ipaddress.ip_address(end.address) in ipaddress.ip_network(cidr)
                               for cidr in (peer["ipBlock"]["cidr"], *peer["ipBlock"].get("except", ())))
        return not end.namespace and is_in and not any(is_excepted)
    if "namespaceSelector" in peer:
        in_space = selects(peer["namespaceSelector"], {"kubernetes.io/metadata.name": end.namespace})
    else:
        in_space = end.namespace == HERE
    return bool(end.namespace) and in_space and selects(peer.get("podSelector", {}), dict(end.labels))
