"""Recognise recorded volatile executions and build their views.

The history row of a volatile execution also contains its timeline.

Invariant: the id alone shows whether an execution was volatile.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.cluster.handlers.executions import volatile_execution_commands
from molecule.model.records import tally

_LENGTH: Final = 21


def is_volatile_id(name: str) -> bool:
    """Return whether `name` has the form of a volatile execution id."""
    return name.startswith(volatile_execution_commands.PREFIX) and len(name) == _LENGTH


def not_recorded_message(name: str) -> str:
    """Return the message for a volatile execution that was not recorded."""
    return (
        f"no record of execution {name}: it was volatile, and only a sample of volatile "
        "executions is recorded, shortly after they finish (limits.volatile_sample_every)"
    )


def strip_timeline(view: dict[str, Any]) -> dict[str, Any]:
    """Remove the embedded timeline and tally from a finished execution's view, and return it."""
    view.pop("lines", None)
    view.pop(tally.FIELD, None)
    return view


def timeline(view: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the timeline embedded in the view."""
    return list(view.get("lines", ()))


def explain(view: Mapping[str, Any], *, index: int) -> dict[str, Any]:
    """Return the response of `molecule why` for a volatile execution.

    The log has no decisions about such an execution, so the response is built from its history
    view.
    """
    tries = view["attempts"]
    kind = "a dry run" if view["durability"] == "dry run" else "volatile"
    text = (
        f"this execution was {kind}, so the log has no decisions about it: it was "
        f"submitted by {view['actor']} and ran immediately on {view['node']} (attempt "
        f"{tries})"
    )
    ended = f"ended {view['state']}"
    if view["error"]:
        ended += f", {view['error_code']}: {view['error']}"
    answers = [
        {
            "question": question,
            "text": answer_text,
            "index": index,
            "at_ms": view["ended_at_ms"],
            "decided": False,
            "facts": {"node": view["node"], "tries": tries},
        }
        for question, answer_text in (("here", text), ("ended", ended))
    ]
    return {
        "execution": view["id"],
        "state": view["state"],
        "index": index,
        "incomplete": "",
        "answers": answers,
    }
