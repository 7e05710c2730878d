# SPDX-License-Identifier: Apache-2.0
"""The commands and programs of the pages do what the pages show, one after the other, as a reader types them."""
import json
import pathlib

import pytest
import yaml

import pages
from harness import REPOSITORY
from reader import REFUSED, World, why_not_here

ROOT = pathlib.Path(REPOSITORY)
PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md", *sorted(ROOT.glob("docs/**/*.md")),
         *sorted(ROOT.glob("loadtest/*.md")), *sorted(ROOT.glob("examples/*/*.md"))]
BLOCKS = {str(page.relative_to(ROOT)): pages.blocks(page.read_text(encoding="utf-8")) for page in PAGES}


def blocks(name):
    """Those that could run."""
    return [block for block in BLOCKS[name] if block.language in pages.LANGUAGES]


def to_run(name):
    return [command for block in blocks(name) if block.reason is None for command in pages.commands(block)]


def starts_a_fleet(name):
    return any("./run up" in command.text for command in to_run(name))


# The README starts the fleet that the others use; last come those that replace it by one of their own.
RUNNING = sorted(filter(to_run, BLOCKS), key=lambda name: (name != "README.md", starts_a_fleet(name), name))


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    memory, outputs = (str(tmp_path_factory.mktemp(name)) for name in ("memory", "outputs"))
    reason = why_not_here(memory)
    if reason:
        pytest.skip(f"no machine of a reader's own can be made here: {reason}")
    made = World(memory, outputs)
    yield made
    made.close()


def with_marks(name):
    has_long_block = "<!-- not run in short tests:" in (ROOT / name).read_text(encoding="utf-8")
    return pytest.param(name, marks=[pytest.mark.long_form] if has_long_block else [])


@pytest.mark.parametrize("name", map(with_marks, RUNNING))
def test_page__does_what_it_shows(name, world):
    shown = to_run(name)
    ran = world.run(name.replace("/", "-"), shown, with_fleet=name != "README.md")
    for command, status, output, errors in ran:
        where, everything = f"{name}:{command.line}: {command.text}\n", errors + output
        is_as_shown = command.is_as_shown(output) or command.is_as_shown(everything)
        assert is_as_shown, f"{where}prints\n{everything}\nand not\n" + "\n".join(command.prints)
        is_expected = status == command.status or (status == REFUSED and command.prints)
        assert is_expected, f"{where}ends with {status}\n{everything}"
    assert len(ran) == len(shown)


def test_command__does_not_wait_for_ctrl_c():
    for name in RUNNING:
        for command in to_run(name):
            assert "./run up" not in command.text or "--detach" in command.text, f"{name}:{command.line}: --detach"


def test_block__that_is_not_run_has_a_reason():
    assert [f"{name}:{block.line}" for name in BLOCKS for block in blocks(name) if block.reason == ""] == []


def test_block__of_data_can_be_read():
    read = {"json": json.loads, "yaml": lambda text: list(yaml.safe_load_all(text))}
    for name, shown in BLOCKS.items():
        for block in shown:
            if block.language in read:
                try:
                    read[block.language]("\n".join(block.lines))
                except (ValueError, yaml.YAMLError) as error:
                    pytest.fail(f"{name}:{block.line}: {error}")
