# SPDX-License-Identifier: Apache-2.0
"""launcher/fleet/access/builder.py: the builder that `./run up` lists. Nothing is built here."""

import os

import pytest
from builds import UV, needs_uv

from fleet.access import builder


def test_without_uv_there_is_no_builder(tmp_path):
    assert builder.entry({"PATH": str(tmp_path)}) is None


@needs_uv
@pytest.mark.parametrize("variables, index", [
    ({}, builder.PYPI),
    ({"PIP_INDEX_URL": "http://me:a b@localhost/c"}, "http://me:a%20b@localhost/c"),
    ({"PIP_INDEX_URL": "http://localhost/c", "UV_INDEX_URL": "http://localhost/b"}, "http://localhost/b"),
    ({"UV_INDEX_URL": "http://localhost/b", "UV_DEFAULT_INDEX": "mine=http://localhost/a"}, "http://localhost/a"),
    ({"PIP_INDEX_URL": "file:///srv/wheels"}, None)])
def test_the_index_is_the_users(variables, index):
    entry = builder.entry({"PATH": os.path.dirname(UV), **variables})
    assert (entry and (entry["uv"], entry["indexes"])) == (index and (UV, [index]))


@needs_uv
def test_only_proxies_and_certificates_are_passed_on():
    passed = {"https_proxy": "http://localhost:3128", "SSL_CERT_FILE": "/srv/ca.pem"}
    entry = builder.entry({"PATH": os.path.dirname(UV), "TOKEN": "secret", **passed})
    assert (entry["environment"], entry["folders"]) == (passed, ["/srv/ca.pem"])


@pytest.mark.parametrize("index, shown", [
    (builder.PYPI, builder.PYPI), ("http://me:pw@localhost/simple/", "http://localhost/simple/"),
    ("http://localhost:1/T0ken/simple", "http://localhost:1/***"), ("http://localhost?key=a", "http://localhost/***")])
def test_up_prints_no_credentials_of_the_index(index, shown):
    assert builder.describe({"uv": "uv", "indexes": [index]}).endswith(f" from {shown}")


@needs_uv
def test_a_home_with_certificates_is_not_shown_whole(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in "ca.pem", "notes":
        (tmp_path / name).touch()
    entry = builder.entry({"PATH": os.path.dirname(UV), "SSL_CERT_DIR": str(tmp_path)})
    assert entry["folders"] == [f"{tmp_path}/ca.pem"]
