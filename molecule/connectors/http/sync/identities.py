"""Tell which records a side's IDs belong to, from the address of its `get` request.

Invariant: the fields that a request selects are no part of its stable address.
"""

import re
from typing import Final

from molecule.component.config import Config
from molecule.connectors.http.sync.former_addresses import FORMER_ADDRESSES
from molecule.connectors.http.sync.settings import address_of, with_params

_SELECTING: Final = re.compile(
    r"(?:[\w.$-]*(?:fields|properties|columns|attributes|select)(?:\[\w*\])?|f)=", re.IGNORECASE
)
_GRAPHQL: Final = re.compile(r"(\w+=)\s*(?:query\b[^{]*)?\{(.*)", re.DOTALL)
_TOKEN: Final = re.compile(r"\w+\s*:|\w+\s*(?:\((?:\"[^\"]*\"|[^)])*\))?|[{}]")
_SQL_COLUMNS: Final = re.compile(r"\bselect\s.*?\sfrom\s", re.IGNORECASE | re.DOTALL)


def identities(side: Config, get: Config) -> tuple[str, str, tuple[str, ...]]:
    """Return a side's `identity`, `stable_identity` and `former_identities`."""
    address = address_of(get)
    stable = stable_address(address)
    own, lasting, *former = (
        f"{with_params(side, one)} {side.text('id')}"
        for one in (address, stable, FORMER_ADDRESSES.get(stable, address))
    )
    return own, lasting, tuple(former)


def stable_address(address: str) -> str:
    """Return the result of `address_of` without the names of any selected fields."""
    path, *parts = address.split("&")
    kept = (_without_selection(x) for x in parts if "${id" in x or not _SELECTING.match(x))
    return "&".join((path, *kept))


def _without_selection(part: str) -> str:
    if query := _GRAPHQL.match(part):
        return query[1] + (_path_to_record(query[2]) or query[2])
    return _SQL_COLUMNS.sub("select * from ", part, count=1)


def _path_to_record(selection: str) -> str:
    """Return the GraphQL fields that lead to the one whose arguments hold the ID."""
    parents: list[str] = []
    field, paths = "", []
    for word in _TOKEN.findall(selection):
        if word == "{":
            parents.append(field)
        elif word == "}":
            del parents[-1:]
        elif not word.endswith(":"):  # An alias only names the result.
            field = "".join(word.split())
            paths += [".".join((*parents, field))] if "$" in field else []
    return next((one for one in paths if "id" in one.partition("(")[2].lower()), " ".join(paths))
