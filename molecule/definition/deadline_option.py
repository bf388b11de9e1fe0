"""Parse a process's `deadline` option: the finish time and the expected document count."""

import re
from typing import Final
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from molecule.definition.reading import Reader
from molecule.definition.yaml_guard import Node
from molecule.model.deadline import Deadline

FIELDS: Final = ("at", "zone", "within", "documents", "notify")
_WHERE: Final = "options.deadline"
_AT: Final = re.compile(r"([01][0-9]|2[0-3]):[0-5][0-9]")
_BOUNDS: Final = 2
_DOCUMENTS_MAX: Final = 1_000_000_000


def read(node: Node, reader: Reader) -> Deadline | None:
    """Return the deadline, or None if it is not a map. Errors are reported through `reader`."""
    if not reader.is_map(node, _WHERE):
        return None
    reader.unknown_fields(node, FIELDS, _WHERE)
    items = node.items
    if "at" in items and "within" in items:
        reader.fault(
            items["within"],
            f"{_WHERE}.within",
            "`within` and `at` cannot be used together",
            "remove one of them",
        )
    if not {"at", "within", "documents"} & set(items):
        reader.fault(
            node, _WHERE, "the deadline sets no limit", "add `at`, `within` or `documents`"
        )
    if "zone" in items and "at" not in items:
        reader.fault(items["zone"], f"{_WHERE}.zone", "has no effect without `at`")
    within_ms = reader.duration(items["within"], f"{_WHERE}.within") if "within" in items else 0
    if within_ms == 0 and "within" in items:
        reader.fault(items["within"], f"{_WHERE}.within", "must be greater than 0")
    at = items["at"].text if "at" in items else ""
    if "at" in items and not _AT.fullmatch(at):
        hint = 'for example "03:00"'
        reader.fault(items["at"], f"{_WHERE}.at", "must be a time of day in HH:MM format", hint)
    least, most = _documents(items["documents"], reader) if "documents" in items else (0, 0)
    route = reader.text(items["notify"], f"{_WHERE}.notify") if "notify" in items else None
    zone = _zone(items.get("zone"), reader)
    return Deadline(at, zone, within_ms or 0, least, most, route or "")


def _zone(node: Node | None, reader: Reader) -> str:
    name = reader.text(node, f"{_WHERE}.zone") if node is not None else None
    if node is None or name is None:
        return "UTC"
    try:
        return str(ZoneInfo(name))
    except (ZoneInfoNotFoundError, ValueError, OSError):
        hint = "use an IANA name such as Europe/Berlin or UTC"
        reader.fault(node, f"{_WHERE}.zone", f"unknown time zone {name!r}", hint)
        return "UTC"


def _documents(node: Node, reader: Reader) -> tuple[int, int]:
    where = f"{_WHERE}.documents"
    if node.kind != "list" or len(node.elements) != _BOUNDS:
        reader.fault(
            node,
            where,
            "must be a list of the minimum and maximum number of documents",
            "for example [1, 5000]",
        )
        return 0, 0
    least = reader.integer(node.elements[0], where, minimum=0, maximum=_DOCUMENTS_MAX)
    most = reader.integer(node.elements[1], where, minimum=1, maximum=_DOCUMENTS_MAX)
    if least is not None and most is not None and least > most:
        reader.fault(
            node,
            where,
            f"the minimum {least} is greater than the maximum {most}",
            "write the minimum first",
        )
    return least or 0, most or 0
