# SPDX-License-Identifier: Apache-2.0
"""The first example of the guide to sweeps, while its client, the gateway and a worker are killed."""

import pages
from manual import blocks, sandbox  # noqa: F401  (a fixture)

# The runs wait until the client is dead, so that the kills come in the middle of the sweep.
WITH_KILLS = """
millrace pause run > /dev/null
{sweep} > /dev/null 2>&1 &
until millrace status big 2> /dev/null | grep -q '200 waiting'; do sleep 0.1; done
kill -9 $!
millrace resume run > /dev/null
while millrace status big | grep -q '^0 of'; do sleep 0.05; done
victims=$(python3 -c 'import json; found = json.load(open("../.millrace/state.json"))["processes"]
print(*(next(pid for name, (pid, _) in found.items() if role in name) for role in ("gateway", "worker")))')
kill -9 $victims
"""


def test_sweep__gives_every_result_once_and_in_order_although_processes_are_killed(sandbox):  # noqa: F811
    commands = pages.commands(blocks("docs/guide/sweeps.md")[0])
    (detached,) = (command for command in commands if "--detach" in command.text)
    detached.text, detached.prints = WITH_KILLS.format(sweep=detached.text.replace(" --detach", "")), []
    commands.append(pages.Command("sh", 0, "cat all.txt all.csv"))
    ran = sandbox.run("sweep-with-kills", commands, with_fleet=True)
    for command, status, output, errors in ran:
        assert status == command.status, (command.text, output, errors)
        assert command.is_as_shown(output) or command.is_as_shown(errors + output), (command.text, output, errors)
    products = [str(degree * alpha) for degree in (1, 2, 3) for alpha in (0.1, 0.5)]
    rows = [f"{seed},completed,{1 / (seed % 20 or 20)}," for seed in range(1, 201)]
    assert ran[-1][2].splitlines() == [*products, "seed,state,output,error", *rows]
