# SPDX-License-Identifier: Apache-2.0
"""Values that other files copy from the web page's source stay in sync with it."""

import re
from pathlib import Path

from harness import REPOSITORY


def test_the_report_of_map_has_the_colours_of_the_page():
    report, page = (set(re.findall(r"(--[\w-]+): ?(#\w+)", Path(REPOSITORY, name).read_text(encoding="utf-8")))
                    for name in ("cli/map/run/report.c", "api/page/style.css"))
    assert report and report <= page
