"""Parse `once_per` and its settings, which limit a `once` step to one request for each record."""

import re
from typing import Final

from molecule.component.keys import key_lists
from molecule.definition.process.common_step_fields import CommonFieldReader
from molecule.definition.process.model import OncePer
from molecule.model.effect import Effect
from molecule.model.records.record_keys import DEFAULT_KEEP_MS, IF_DIFFERS

_NAME: Final = re.compile(r"[A-Za-z_][\w.-]{0,62}")
_EXAMPLE: Final = "write it like `once_per: {payment: invoice_no}`"


def read(fields: CommonFieldReader, effect: Effect, *, takes_list: bool) -> OncePer | None:
    """Return the step's key, or None if it has no valid one."""
    reader, where = fields.reader, f"{fields.where}.once_per"
    node, duration = fields.node.items.get("once_per"), fields.node.items.get("once_for")
    if node is None:
        for name in ("once_for", "if_request_differs"):
            if (setting := fields.node.items.get(name)) is not None:
                reader.report(setting, f"{fields.where}.{name}", "requires `once_per`", _EXAMPLE)
        return None
    if node.kind != "map" or len(node.items) != 1:
        hint = f"{_EXAMPLE}, or use an array such as '[company, invoice_no]' for several fields"
        reader.report(node, where, "must have exactly one name with its key", hint)
        return None
    ((name, source),) = node.items.items()
    if not _NAME.fullmatch(name):
        hint = "start with a letter, and use at most 63 letters, digits, `_`, `-` and `.`"
        reader.report(node, where, f"{name!r} is not a valid name", hint)
    if takes_list:
        what = "this step does not send one request to an outside system for each record"
        reader.report(node, where, what, "put a `dedup` step before it instead")
    elif effect is not Effect.ONCE:
        hint = "set `effect: once`, or use `effect_key` if the target drops duplicates itself"
        reader.report(node, where, f"requires effect once, but this step is {effect}", hint)
    key = reader.key(source, f"{where}.{name}", "once_per")
    keep_ms = reader.duration(duration, f"{fields.where}.once_for") if duration else None
    if_differs = None
    if (setting := fields.node.items.get("if_request_differs")) is not None:
        if_differs = reader.choice(setting, f"{fields.where}.if_request_differs", IF_DIFFERS)
    if key is None:
        return None
    keep_ms = keep_ms or DEFAULT_KEEP_MS
    if_differs = if_differs or IF_DIFFERS[0]
    return OncePer(name, key, keep_ms, key_lists.length(key.source), if_differs, duration is None)
