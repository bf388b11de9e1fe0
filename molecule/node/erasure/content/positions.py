"""Leave out document ids and positions, which can equal a numeric key by chance."""

import re
from typing import Any, Final

from molecule.model.codec import lossless_json, payload
from molecule.model.runtime.failures import error_details

_FIELDS: Final = frozenset({"line", "file_line", "record", "column", "offset", "partition", "item"})
_IN_TEXT: Final = re.compile(
    r"\b(?:line|row|record|document|item|column|position|offset|byte|part)s? "
    r"\d+(?:(?:\.|-| to | of )\d+)*\b"
    r"|(?::\d+){1,2}(?=: )"  # FILE:LINE:COLUMN before a reason
)


def text_without(text: str) -> str:
    """Return an error message without the positions that it names."""
    return _IN_TEXT.sub("", text)


def json_without(content: str) -> str:
    """Return encoded documents without their ids and positions. Other content is unchanged."""
    if '"media_type"' not in content:
        return content
    try:
        value = lossless_json.loads_stored(content)
    except ValueError:
        return content
    for entry in value if isinstance(value, list) else [value]:
        if isinstance(entry, dict) and entry.keys() >= {"id", "media_type", "value"}:
            entry["id"] = ""
            entry.pop(payload.TAGS, None)
            _clear(entry.get(error_details.FIELD))
            if isinstance(properties := entry.get("properties"), dict):
                _clear(properties.get("trigger"))
                if isinstance(place := properties.get("place"), str):
                    properties["place"] = text_without(f"{place}: ")
    return lossless_json.dumps(value).decode()


def _clear(facts: Any) -> None:
    if isinstance(facts, dict):
        for name in _FIELDS & facts.keys():
            if str(facts[name]).isdecimal():
                del facts[name]
