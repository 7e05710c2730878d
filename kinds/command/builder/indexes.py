# SPDX-License-Identifier: Apache-2.0
"""The operator's indexes, and their credentials."""

import re
from urllib.parse import unquote, urlsplit

from .errors import BuildError
from .requirements import OWN_ENVIRONMENT, quote

HIDDEN = "***"


def _address(url: str) -> str:
    """The URL without credentials and final slash."""
    return re.sub(r"(?<=://)[^/]*@", "", url, count=1).rstrip("/")


class Indexes:
    def __init__(self, urls: list[str]) -> None:
        self._urls = {_address(url): urlsplit(url) for url in urls}

    def variables(self, preferred: list[str]) -> dict[str, str]:
        """Returns uv's variables for all indexes, with the preferred ones first. uv gets the credentials apart from
        the URLs, which it prints; and not as arguments, which other users of the host can read."""
        for url in preferred:
            if _address(url) not in self._urls:
                raise BuildError(f"the fleet does not list the index {quote(url)}: remove it, ask the operator to add "
                                 f"it, or {OWN_ENVIRONMENT}")
        variables, named = {}, []
        for number, address in enumerate(dict.fromkeys([*map(_address, preferred), *self._urls])):
            parts = self._urls[address]
            named.append(f"listed{number}={address}")
            for suffix, value in ("USERNAME", parts.username), ("PASSWORD", parts.password):
                if value:
                    variables[f"UV_INDEX_LISTED{number}_{suffix}"] = unquote(value)
        return {**variables, "UV_DEFAULT_INDEX": named.pop(), "UV_INDEX": " ".join(named)}

    def redact(self, text: str) -> str:
        """Hides credentials, which an index may repeat in its links and errors. A user name alone is a token."""
        text = re.sub(r"(?<=://)[^/\s]*@", HIDDEN + "@", text)
        for parts in self._urls.values():
            secret = parts.password or parts.username
            if secret:
                text = text.replace(secret, HIDDEN).replace(unquote(secret), HIDDEN)
        return text
