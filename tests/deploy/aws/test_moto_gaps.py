# SPDX-License-Identifier: Apache-2.0
"""The table of what moto cannot do matches the Terraform roots."""
import re

import pytest

from manifests import ROOT
from moto_account import GAPS


@pytest.mark.parametrize("root", GAPS)
def test_each_gap_names_a_resource_of_the_root(root):
    text = "".join(file.read_text() for file in (ROOT / "deploy" / root).glob("*.tf"))
    resources = re.findall(r'^resource "(\w+)" "(\w+)"', text, re.MULTILINE)
    names = {kind for kind, _ in resources} | {".".join(one) for one in resources}
    assert {gap.resource for gap in GAPS[root]} <= names
