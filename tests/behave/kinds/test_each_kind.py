# SPDX-License-Identifier: Apache-2.0
"""Smoke test: one job of each kind runs through a whole fleet."""

from each_kind import check_each_kind


def test_one_job_of_each_kind(make_fleet, servers, tmp_path):
    check_each_kind(make_fleet, servers, tmp_path)
