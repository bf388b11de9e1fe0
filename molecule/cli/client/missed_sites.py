"""Fail a command that a hub carried out for itself, although it also concerns sites.

The failure comes last, so that the command finishes its work at the hub and prints its result.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

from molecule.cli.client.failures import Failure

_MISSED: Final[ContextVar[list[Mapping[str, Any]]]] = ContextVar("missed_sites")


def record(response: object) -> None:
    """Remember the sites at which the action with this response must be repeated."""
    if isinstance(response, Mapping):
        entries = response.get("sites_not_covered") or ()
        _MISSED.get([]).extend(entry for entry in entries if entry["sites"] and entry["command"])


@contextmanager
def failing() -> Iterator[None]:
    """Raise `Failure` after the block if one of its actions missed a site."""
    missed: list[Mapping[str, Any]] = []
    token = _MISSED.set(missed)
    try:
        yield
    finally:
        _MISSED.reset(token)
    if not missed:
        return
    sites_by_advice: dict[tuple[str, str], list[str]] = {}
    for entry in missed:
        where = "at" if entry["run_at"] == "site" else "for"
        sites_by_advice.setdefault((where, entry["command"]), []).extend(entry["sites"])
    steps = [
        f"{where} {_names(sites)}, run: {command}"
        for (where, command), sites in sites_by_advice.items()
    ]
    every_site = [site for entry in missed for site in entry["sites"]]
    raise Failure(
        f"the command covered the hub, but not {_names(every_site)}",
        hint="\n".join([*steps, "to address only the hub, add --site hub"]),
    )


def _names(sites: list[str]) -> str:
    return ", ".join("some sites" if site == "*" else site for site in dict.fromkeys(sites))
