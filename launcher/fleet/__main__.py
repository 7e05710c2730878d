# SPDX-License-Identifier: Apache-2.0
"""`python3 launcher/fleet up ...` from any directory."""

import os
import sys

if sys.version_info < (3, 11):
    sys.exit(f"millrace: {sys.executable} is older than Python 3.11; Millrace's conda package brings a newer one")

sys.path[0] = os.path.dirname(os.path.dirname(os.path.realpath(__file__)))

from fleet.cli import main  # noqa: E402

sys.exit(main(sys.argv[1:]))
