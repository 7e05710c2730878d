# SPDX-License-Identifier: Apache-2.0
"""Validates manifests against their JSON schemas."""

import functools
import json

import pytest

from manifests import SCHEMAS

jsonschema = pytest.importorskip("jsonschema", reason="python3-jsonschema is not installed")


@functools.lru_cache(None)
def schema(name):
    path = SCHEMAS / name
    if not path.exists():
        pytest.skip(f"no schemas: MILLRACE_SCHEMAS names a folder without {name}")
    return json.loads(path.read_text())


def faults(one):
    """What a strict API server would have against the object."""
    book = schema("kubernetes.json")
    kind = f"{one['apiVersion']} {one['kind']}"
    if kind not in book["kinds"]:
        return [f"{kind} is not known"]
    entry = book["kinds"][kind]
    entry = entry if isinstance(entry, dict) else {"$ref": entry}
    checker = jsonschema.Draft7Validator(dict(entry, definitions=book["definitions"]))
    return [f"{'/'.join(map(str, error.absolute_path))}: {error.message[:300]}" for error in checker.iter_errors(one)]
