# SPDX-License-Identifier: Apache-2.0
"""The overlays on a real API server that enforces Pod Security "restricted", applied by the scripts of deploy/."""
import pytest


def test_the_server_refuses_a_pod_that_may_run_as_root(api_server):
    api_server.kubectl("create", "namespace", "careless")
    api_server.kubectl("-n", "careless", "create", "deployment", "root", "--image=none")
    with pytest.raises(AssertionError, match='Deployment/root.*violates PodSecurity "restricted'):
        api_server.admit_pods("careless")
