# SPDX-License-Identifier: Apache-2.0
"""The operator's indexes, and their credentials."""

import json
import re
from os.path import commonprefix
from urllib.parse import SplitResult, unquote, urlsplit

from .errors import BuildError
from .requirements import HASH, OWN_ENVIRONMENT, Request, name_of, quote

HIDDEN = "***"
PLAIN_WORD = re.compile(r"[a-z+_.-]{0,20}")  # as in PLAIN_INDEX of launcher/fleet/access/builder.py
LONG_TOKEN = 8  # characters
PYPI = "https://pypi.org/simple"  # uv's default index, which it searches even if a list calls it explicit


def _address(url: str) -> str:
    """The URL without credentials and final slash."""
    return re.sub(r"(?<=://)[^/]*@", "", url, count=1).rstrip("/")


def _possible_tokens(url: SplitResult) -> list[str]:
    """The parts of the path that are not plain words, and the values of the query."""
    values = [pair.partition("=")[2].strip("=") or pair for pair in url.query.split("&") if pair]
    return [part for part in url.path.split("/") if not PLAIN_WORD.fullmatch(part)] + values


class Indexes:
    def __init__(self, urls: list[str]) -> None:
        self._urls = {_address(url): urlsplit(url) for url in urls}
        self._names = {address: f"listed{number}" for number, address in enumerate(self._urls)}

    def __contains__(self, url: str) -> bool:
        return _address(url) in self._urls

    def nearest(self, file_url: str) -> str:
        """Returns the index on a file's host that has most of its path, or "" if there is no single one."""
        shared = {address: len(commonprefix([address.split("/"), file_url.split("/")])) for address in self._urls}
        most = max(len(["https:", "", "HOST"]), *shared.values())
        found = [address for address, count in shared.items() if count == most]
        return found[0] if len(found) == 1 else ""

    def variables(self, request: Request) -> dict[str, str]:
        """Returns uv's variables for the indexes to search, with those of the request first. uv gets the credentials
        apart from the URLs, which it prints; and not as arguments, which other users of the host can read."""
        explicit = set(map(_address, request.explicit)) - {PYPI}
        searched = [*map(self._listed, request.indexes), *(one for one in self._urls if one not in explicit)]
        # Without any index, uv would ask PyPI.
        named = [f"{self._names[address]}={address}" for address in dict.fromkeys(searched or self._urls)]
        variables = {}
        for address, parts in self._urls.items():
            for suffix, value in ("USERNAME", parts.username), ("PASSWORD", parts.password):
                if value:
                    variables[f"UV_INDEX_{self._names[address].upper()}_{suffix}"] = unquote(value)
        return {**variables, "UV_DEFAULT_INDEX": named.pop(), "UV_INDEX": " ".join(named)}

    def sources_lines(self, request: Request) -> list[str]:
        """Returns a pyproject.toml, the only file that can tie a package to an index; or nothing, without sources. It
        has only validated requirements and the operator's URLs."""
        tied = [HASH.sub("", line) for line in request.requirements if name_of(line) in request.sources]
        sources = {f'{name} = {{ index = "{self._names[self._listed(request.sources[name])]}" }}'
                   for name in map(name_of, tied)}
        return tied and ["[project]", 'name = "millrace-build"', 'version = "0"', f"dependencies = {json.dumps(tied)}",
                         "[tool.uv.sources]", *sorted(sources), *self.tables(request, "tool.uv.index")]

    def tables(self, request: Request, title: str) -> list[str]:
        """Returns the indexes of the sources as TOML."""
        return [f'[[{title}]]\nname = "{self._names[address]}"\nurl = {json.dumps(address)}\nexplicit = true'
                for address in dict.fromkeys(map(self._listed, request.sources.values()))]

    def _listed(self, url: str) -> str:
        if url not in self:
            raise BuildError(f"the fleet does not list the index {quote(url)}: remove it, ask the operator to add "
                             f"it, or {OWN_ENVIRONMENT}")
        return _address(url)

    def redact(self, text: str) -> str:
        """Hides credentials, which an index may repeat in its links and errors. A user name alone is a token."""
        text = re.sub(r"(?<=://)[^/\s]*@", HIDDEN + "@", text)
        for parts in self._urls.values():
            secret = parts.password or parts.username
            if secret:
                text = text.replace(secret, HIDDEN).replace(unquote(secret), HIDDEN)
        tokens = {token for parts in self._urls.values() for token in _possible_tokens(parts)}
        for token in sorted(tokens | set(map(unquote, tokens)), key=len, reverse=True):
            # A short one, such as cu121, may also be part of a version.
            where = "{}" if len(token) >= LONG_TOKEN else r"(?<=[/?&=])(?<!==)(?<!//){}(?![\w.%+-])"
            text = re.sub(where.format(re.escape(token)), HIDDEN, text)
        return text
