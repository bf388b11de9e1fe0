"""Convert the lines of history files from release 0.2.0 to the current format.

`molecule chaos run` wrote format 1. The harness wrote format 2, of which the current format is a
superset.

Invariant: each line converts to exactly one line, so line numbers refer to the original file.
Malformed lines pass through, and record validation then reports them.
"""

import json
from collections.abc import Callable
from functools import partial
from typing import Any

from molecule.chaos.history.header import FORMAT


def converter_for(first_line: str) -> Callable[[str], str]:
    """Return the line converter for the file that starts with this header line."""
    header = _json_object(first_line)
    match header.get("format"):
        case 1:
            return partial(_from_format_1, process=header.get("process"))
        case 2:
            return lambda line: (
                json.dumps(header | {"format": FORMAT}) if line == first_line else line
            )
        case _:
            return lambda line: line


def _from_format_1(line: str, *, process: object) -> str:
    fields = _json_object(line)
    match fields.get("kind"):
        case "header":
            kinds = fields.pop("faults", None)
            fields |= {
                "format": FORMAT,
                "writer": "command",
                "kinds": kinds,
                "kinds_demanded": kinds,
            }
        case "invoked":
            key = fields.pop("idempotency_key", None)
            fields["ask"] = {"action": "submit", "process": process, "idempotency_key": key}
        case "ending" if fields.get("state", "") is None:
            del fields["state"]
            fields.pop("reason", None)
            fields |= {"kind": "not_found", "node": fields.pop("url", None)}
        case "ending" | "probed" | "books":
            fields["node"] = fields.pop("url", None)
        case _:
            return line
    return json.dumps(fields)


def _json_object(line: str) -> dict[str, Any]:
    try:
        value = json.loads(line)
    except ValueError, RecursionError:
        return {}
    return value if isinstance(value, dict) else {}
