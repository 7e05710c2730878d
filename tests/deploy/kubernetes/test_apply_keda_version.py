# SPDX-License-Identifier: Apache-2.0
"""deploy/apply reads KEDA's version from the definition of ScaledObject, here on a real API server."""
import json

import pytest

from harness import eventually
from manifests import ROOT

LOCAL = ROOT / "k8s" / "overlays" / "local"
pytestmark = pytest.mark.part("systems")


def open_object(**properties):
    return {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": properties}


def install_keda_2_19(api_server):
    """Replaces the schema of ScaledObject by one without the fallback behavior scalingModifiers."""
    behavior = {"type": "string", "enum": ["static", "currentReplicas"]}
    spec = open_object(fallback=open_object(behavior=behavior), advanced=open_object(scalingModifiers=open_object()))
    change = {"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema", "value": open_object(spec=spec)}
    api_server.kubectl("patch", "crd", "scaledobjects.keda.sh", "--type=json", "-p", json.dumps([change]))
    eventually(lambda: "Unsupported value" in api_server.kubectl("apply", "--dry-run=server", "-k", LOCAL,
                                                                 check=False).stderr, deadline=120)


def formulas(api_server):
    return {one["spec"]["advanced"].get("scalingModifiers", {}).get("formula")
            for one in api_server.get("default", "scaledobject")}


def test_the_formula_is_applied_only_where_keda_accepts_its_fallback(api_server):
    assert "formula" not in api_server.run(ROOT / "deploy" / "apply", LOCAL).stderr
    assert formulas(api_server) == {"slots ?? jobs"}
    api_server.kubectl("delete", "scaledobject", "--all")
    install_keda_2_19(api_server)
    assert "KEDA is older than 2.20" in api_server.run(ROOT / "deploy" / "apply", LOCAL).stderr
    assert formulas(api_server) == {None}
