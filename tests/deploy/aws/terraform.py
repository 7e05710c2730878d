# SPDX-License-Identifier: Apache-2.0
"""Terraform for tests: a root is copied away and initialised with providers that are on this machine, never fetched.

Where they are found: what TF_CLI_CONFIG_FILE says; a conda environment on PATH (tools/suite/conda.py); TF_PLUGIN_CACHE_DIR;
the folders that Terraform itself looks into; a mirror below /opt. A test that lacks the program or the provider is skipped.
"""
import atexit
import functools
import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile

import pytest

from harness import patience
from manifests import ROOT

PROVIDER = "hashicorp/aws"
EITHER = ("tofu", "terraform")  # for tests that work with both; the part `systems` provides OpenTofu


def _mirrors():
    home = pathlib.Path.home()
    yield from (pathlib.Path(one).parent / "plugins" for one in os.get_exec_path())
    yield from (pathlib.Path(one) for one in [os.environ.get("TF_PLUGIN_CACHE_DIR")] if one)
    yield from (home / ".terraform.d/plugins", home / ".local/share/terraform/plugins",
                pathlib.Path("/usr/local/share/terraform/plugins"), pathlib.Path("/usr/share/terraform/plugins"))
    yield from sorted(pathlib.Path("/opt").glob("*/"))


def program(*names):
    """The first of these programs that is installed; by default Terraform."""
    names = names or ("terraform",)
    found = next(filter(None, map(shutil.which, names)), None)
    if not found:
        pytest.skip(f"{' or '.join(names)} is not installed")
    return found


def _mirror_of_scripts(providers):
    """A mirror for Terraform and OpenTofu in which each provider is a script that starts the real one. Every command
    computes the provider's checksum, which takes seconds for the real one's 1 GB."""
    mirror = pathlib.Path(tempfile.mkdtemp(prefix="providers-"))
    atexit.register(shutil.rmtree, mirror)
    for provider in providers:
        for registry in ("registry.terraform.io", "registry.opentofu.org"):
            script = mirror.joinpath(registry, PROVIDER, *provider.parts[-3:])
            script.parent.mkdir(parents=True)
            script.write_text(f'#!/bin/sh\nexec {shlex.quote(str(provider))} "$@"\n')
            script.chmod(0o755)
    return mirror


@functools.lru_cache
def options_of_init():
    configured = os.environ.get("TF_CLI_CONFIG_FILE")
    if configured and pathlib.Path(configured).is_file() and "mirror" in pathlib.Path(configured).read_text():
        return ()
    for mirror in _mirrors():
        unpacked = list(mirror.absolute().glob(f"registry.terraform.io/{PROVIDER}/*/*/terraform-provider-*"))
        if unpacked:
            return (f"-plugin-dir={_mirror_of_scripts(unpacked)}",)
        if list(mirror.glob(f"registry.terraform.io/{PROVIDER}/*.zip")):
            return (f"-plugin-dir={mirror}",)
    pytest.skip(f"terraform finds no provider {PROVIDER} on this machine")


def environment(**more):
    """Ours, without credentials, without a configuration file that is not there, and without looking for updates."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "TF_"))}
    configured = os.environ.get("TF_CLI_CONFIG_FILE")
    if configured and pathlib.Path(configured).is_file():
        kept["TF_CLI_CONFIG_FILE"] = configured
    return {**kept, "CHECKPOINT_DISABLE": "1", "TF_IN_AUTOMATION": "1", "AWS_EC2_METADATA_DISABLED": "true", **more}


class Root:
    """A copy of a root of deploy/, with the files beside it that it reads."""

    def __init__(self, folder, name, programs=()):
        self.programs = programs
        for one in ("deploy", "hpa", "k8s"):
            shutil.copytree(ROOT / one, folder / one, ignore=shutil.ignore_patterns("state", ".terraform*", "*_override.tf"))
        self.path = folder / "deploy" / name

    def run(self, *arguments, timeout=300, **env):
        return subprocess.run([program(*self.programs), f"-chdir={self.path}", *arguments], capture_output=True, text=True, check=False,
                              timeout=timeout * patience(), env=environment(**env))

    def must(self, *arguments, **more):
        ended = self.run(*arguments, **more)
        assert not ended.returncode, f"terraform {' '.join(arguments)}\n{ended.stdout[-6000:]}\n{ended.stderr[-6000:]}"
        return ended.stdout

    def init(self):
        self.must("init", "-input=false", "-no-color", "-backend=false", *options_of_init())
        return self
