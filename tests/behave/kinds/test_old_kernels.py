# SPDX-License-Identifier: Apache-2.0
"""Gateway and worker run each kind without the system calls and flags of newer kernels."""

import pytest

from each_kind import check_each_kind
from lacking import lacking


@pytest.mark.not_core(but=["linux-4.18"])
@pytest.mark.parametrize("kernel", ["linux-4.18", "linux-5.4", "linux-5.10"])
def test_each_kind_runs_on_an_old_kernel(make_fleet, servers, tmp_path, kernel):
    check_each_kind(make_fleet, servers, tmp_path, lacking(kernel))
