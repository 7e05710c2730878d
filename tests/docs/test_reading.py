# SPDX-License-Identifier: Apache-2.0
"""pages.py finds a page's commands and their expected output."""
import pytest

import pages


def commands(*lines, language="sh"):
    return pages.commands(pages.Block(language, 1, list(lines)))


@pytest.mark.parametrize("prints, output, is_shown", [
    ([], "anything\n", True),
    (["one"], "one\n", True),
    (["one"], "one\ntwo\n", False),
    (["one", "..."], "one\ntwo\nthree\n", True),
    (["..."], "", True),
    (["6 of 6 done."], "4 of 6, 0.4/s, 5 s left\n6 of 6 done.\n", True),
    (['{"id":"019...","state":"pending",...}'], '{"id":"01a28a41","state":"pending","links":{}}\n', True),
    (['{"id":"019...","state":"pending",...}'], '{"id":"01a28a41","state":"failed","links":{}}\n', False),
    (["wall time 3.57 s"], "wall time 12 s\n", True),
    (["19 files in 3 s"], "18 files in 3 s\n", False),
    (["a [b] c"], "a [b] c   \n\n", True),
])
def test_output__is_matched_with_wildcards_for_ids_and_durations(prints, output, is_shown):
    assert pages.Command("sh", 1, "", prints).is_as_shown(output) == is_shown


def test_command__may_span_lines_until_the_shell_finds_it_complete():
    found = commands("for word in a b; do", "    echo $word", "done", "# a", "# b", "cat <<END", "# no comment", "END",
                     "curl \\", "  url")
    assert [command.text.split("\n")[0] for command in found] == ["for word in a b; do", "cat <<END", "curl \\"]
    assert [command.prints for command in found] == [["a", "b"], [], []]
    assert [command.line for command in found] == [1, 6, 9]


def test_comment__is_an_output_only_directly_below_a_command():
    first, second = commands("# first", "echo 1", "", "# then", "echo 2", "# 2")
    assert (first.prints, second.prints) == ([], ["2"])


def test_comment__may_name_an_exit_status():
    command, = commands("millrace wait ID", "# ID failed", "# exit status 1")
    assert (command.prints, command.status) == (["ID failed"], 1)


def test_program__prints_what_its_last_comment_shows():
    program, = commands("# a remark", "print(1)", "# 1", language="python")
    assert program.prints == ["1"] and "a remark" in program.text


def test_block__is_skipped_after_a_not_run_comment():
    text = "<!-- not run: needs a cluster -->\n```sh\nls\n```\n- in a list\n\n  ```python\n  print()\n  ```\n"
    left_out, runs = pages.blocks(text)
    assert (left_out.reason, left_out.line, left_out.lines) == ("needs a cluster", 3, ["ls"])
    assert (runs.reason, runs.language, runs.lines) == (None, "python", ["print()"])


@pytest.mark.parametrize("is_long, reason", [(False, "takes minutes"), (True, None)])
def test_block__can_be_limited_to_long_tests(monkeypatch, is_long, reason):
    monkeypatch.setattr(pages, "LONG", is_long)
    block, = pages.blocks("<!-- not run in short tests: takes minutes -->\n```sh\nls\n```\n")
    assert block.reason == reason
