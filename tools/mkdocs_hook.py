# SPDX-License-Identifier: Apache-2.0
"""Adapts the pages, which are written to be read in a checkout, to the site that mkdocs builds (mkdocs.yml)."""
import posixpath
import re
from typing import Any

RELATIVE_LINK = re.compile(r"\[([^\[\]]+)\]\((\.\./[^)#\s]+)[^)\s]*\)")


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Replaces each link to a file outside docs/, which the site does not have, by the file's path in the repository.

    tests/unit/repository/test_docs.py checks that these files exist."""
    def replace(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join("docs", posixpath.dirname(page.file.src_uri), link[2]))
        if path.startswith("docs/"):
            return link[0]
        return f"`{path}`" if link[1].strip("`") in path else f"{link[1]} (`{path}`)"

    return RELATIVE_LINK.sub(replace, markdown)
