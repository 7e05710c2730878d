# SPDX-License-Identifier: Apache-2.0
"""The launcher repeats some rules of the daemons. Each input goes through both; test_machine.py has the cgroups."""

import argparse
import re
import subprocess
from pathlib import Path

import pytest

from fleet import flags, layout, pools, settings
from fleet.folder import Refused
from harness import BUILD


def in_c(rule, text):
    return subprocess.check_output([f"{BUILD}/rules-probe", rule, text], text=True).split()


def row_of(name):
    """The setting's largest value, and its default."""
    return re.search(rf'"MILLRACE_{name}", *\d+, (\d+), "(\w*)"', Path(layout.SETTINGS_TABLE).read_text()).groups()


@pytest.mark.parametrize("text", ["a", "a-1, b", ",a,,", "a" * 20, "a,b,c,d,e,f,g", "a,b,c,default,d,e,f,g",
                                  pools.EXAMPLE, "default:1024x16M", "default:+02x1.5GiB", "default:1x256T"])
def test_both_read_the_same_pools(text):
    read = [":".join(map(str, [name, *(size or (0, 0))])) for name, size in pools.parse(text).items()]
    assert sorted(read) == sorted(in_c("pools", text))


@pytest.mark.parametrize("text", ["big-", "-a", "1a", "A", "a_b", "a" * 21, "a,a", "default,default", "a,b,c,d,e,f,g,h",
                                  "a:", ":1x1G", "a:1x1G", "default,a:1x1G", "default:0x1G", "default:1025x1G",
                                  "default:1x15M", "default:1x257T", "default:1X1G", "default:1x1G:2"])
def test_both_refuse_the_same_pools(text):
    assert not in_c("pools", text)
    with pytest.raises(Refused):
        pools.parse(text)


@pytest.mark.parametrize("text", ["1", "1.1G", ".5t", "2.K", "1.5 GiB", "1536mb", "1Gi", "7B", "1e9", "1E+009", "5e-1G",
                                  "", "G", "-1G", "+1G", "1iB", "1  G", "1G1M", "1P", "1,5G", "0x10", "1e999"])
def test_both_read_the_same_sizes(text):
    assert flags.bytes_of(text) == next(map(int, in_c("size", text)), None)


@pytest.mark.parametrize(("read", "name"), [(flags.port, "PORT"), (flags.slots, "SLOTS"),
                                            (flags.memory, "MEMORY_TOTAL")])
def test_a_flag_has_the_limit_of_its_setting(read, name):
    most = int(row_of(name)[0])
    assert read(str(most)) == most
    with pytest.raises(argparse.ArgumentTypeError):
        read(str(most + 1))


def test_the_grace_time_has_the_default_of_the_workers():
    assert settings.grace_seconds() == int(row_of("GRACE_SECONDS")[1])
