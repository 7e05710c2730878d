# SPDX-License-Identifier: Apache-2.0
"""deploy/apply reads KEDA's version from the definition of ScaledObject, here on a real API server."""
import json

import pytest

from api_server import open_object
from harness import eventually
from manifests import ROOT

LOCAL = ROOT / "k8s" / "overlays" / "local"
pytestmark = pytest.mark.part("systems")


def install_keda_2_19(api_server):
    """Replaces the schema of ScaledObject by one without the fallback behavior scalingModifiers."""
    behavior = {"type": "string", "enum": ["static", "currentReplicas"]}
    spec = open_object(fallback=open_object(behavior=behavior), advanced=open_object(scalingModifiers=open_object()))
    change = {"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema", "value": open_object(spec=spec)}
    api_server.kubectl("patch", "crd", "scaledobjects.keda.sh", "--type=json", "-p", json.dumps([change]))
    eventually(lambda: "Unsupported value" in api_server.kubectl("apply", "--dry-run=server", "-k", LOCAL,
                                                                 check=False).stderr, deadline=120)


def test_a_keda_that_does_not_know_the_fallback_is_refused(api_server):
    api_server.run(ROOT / "deploy" / "apply", LOCAL)
    api_server.kubectl("delete", "scaledobject", "--all")
    install_keda_2_19(api_server)
    refused = api_server.run(ROOT / "deploy" / "apply", LOCAL, check=False)
    assert refused.returncode == 1 and "KEDA is older than 2.20" in refused.stderr
