# SPDX-License-Identifier: Apache-2.0
"""The command line of `./run` and `millrace` for a fleet. cli/verbs/launcher.c lists the flags too."""

import argparse
import sys

from fleet import down, invite, join, layout, up
from fleet.folder import Refused


def main(arguments):
    options = _parser().parse_args(arguments)
    layout.activate()
    try:
        return options.run(options)
    except (Refused, OSError) as reason:  # OSError: a data folder that cannot be written, a full disk
        print(f"millrace: {reason}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130


def _parser():
    parser = argparse.ArgumentParser(prog=layout.COMMAND, allow_abbrev=False)
    verbs = parser.add_subparsers(metavar="up | down | join | invite | demo", required=True)

    up.add_parser(verbs)
    down.add_parser(verbs)
    join.add_parser(verbs)
    invite.add_parser(verbs)
    demo = verbs.add_parser("demo", help="a fleet, a few jobs, their results, and down again", allow_abbrev=False)
    demo.set_defaults(run=_demo)
    return parser


def _demo(_options):
    from fleet import demo
    return demo.run()
