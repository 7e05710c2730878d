# SPDX-License-Identifier: Apache-2.0
"""The commands and programs in the manual, run in order as a reader would type them, print what the pages show."""
import json

import pytest
import yaml

import pages
from reader import REFUSED
from manual import BLOCKS, ROOT, blocks, sandbox  # noqa: F401 (fixtures)


def to_run(name):
    return [command for block in blocks(name) if block.reason is None for command in pages.commands(block)]


def starts_a_fleet(name):
    return any("./run up" in command.text for command in to_run(name))


# The README starts the fleet that the other pages use. Pages that start their own fleet come last.
RUNNING = sorted(filter(to_run, BLOCKS), key=lambda name: (name != "README.md", starts_a_fleet(name), name))


def with_marks(name):
    has_long_block = "<!-- not run in short tests:" in (ROOT / name).read_text(encoding="utf-8")
    return pytest.param(name, marks=[pytest.mark.long_form] if has_long_block else [])


@pytest.mark.parametrize("name", map(with_marks, RUNNING))
def test_page__commands_print_what_the_page_shows(name, sandbox):
    shown = to_run(name)
    ran = sandbox.run(name.replace("/", "-"), shown, with_fleet=name != "README.md")
    for command, status, output, errors in ran:
        where, everything = f"{name}:{command.line}: {command.text}\n", errors + output
        is_as_shown = command.is_as_shown(output) or command.is_as_shown(everything)
        assert is_as_shown, f"{where}prints\n{everything}\nand not\n" + "\n".join(command.prints)
        is_expected = status == command.status or (status == REFUSED and command.prints)
        assert is_expected, f"{where}ends with {status}\n{everything}"
    assert len(ran) == len(shown)


def test_command__that_starts_a_fleet_detaches():
    for name in RUNNING:
        for command in to_run(name):
            assert "./run up" not in command.text or "--detach" in command.text, f"{name}:{command.line}: --detach"


def test_block__that_is_not_run_has_a_reason():
    assert [f"{name}:{block.line}" for name in BLOCKS for block in blocks(name) if block.reason == ""] == []


def test_block__of_json_or_yaml_parses():
    read = {"json": json.loads, "yaml": lambda text: list(yaml.safe_load_all(text))}
    for name, shown in BLOCKS.items():
        for block in shown:
            if block.language in read:
                try:
                    read[block.language]("\n".join(block.lines))
                except (ValueError, yaml.YAMLError) as error:
                    pytest.fail(f"{name}:{block.line}: {error}")
