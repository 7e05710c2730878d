# SPDX-License-Identifier: Apache-2.0
"""Which pool a job gets, and how it gets there (docs/operate/pools.md)."""

import pool_fleet
import pytest
from pool_fleet import accepted, completed_in, indexed_in


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return pool_fleet.start(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("pools"), pool_fleet.SLOT_MIB)


def test_a_job_takes_the_first_pool_that_fits_or_the_one_that_it_names(fleet):
    cases = [({}, "default"), ({"memory": "256M"}, "default"), ({"memory": "257M"}, "large"), ({"pool": "large"}, "large"),
             ({"pool": "arm"}, "arm"), ({"pool": "default"}, "default"), ({"memory_max": "2G"}, "default"),
             ({"memory": "1G", "delay": 1}, "large")]
    for params, pool in cases:
        job = accepted(fleet, "true", **params)
        assert completed_in(fleet, job) == pool, params
        assert indexed_in(fleet, job) == [] and not fleet.events("job-rerouted", job_id=job)
        assert "job.pool" not in fleet.job(job)["params"]
