"""Parse large, untrusted JSON or YAML into plain data, quickly and without positions.

Only PyYAML's event stream is used. Scalars follow YAML 1.2, and map keys are always strings.

Invariant: the result is a tree of bounded depth and size, even after aliases are expanded.
"""

import math
import re
from collections import Counter
from typing import Any, Final

import orjson
import yaml

from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import exact_integer

DEPTH_MAX: Final = 128
_ALIASED_VALUES_MAX: Final = 1_000_000
_ALIASED_TEXT_PER_VALUE: Final = 32
_CONSTANTS: Final = {
    **dict.fromkeys(("", "~", "null", "Null", "NULL")),
    **dict.fromkeys(("true", "True", "TRUE"), True),
    **dict.fromkeys(("false", "False", "FALSE"), False),
}
_INTEGER: Final = re.compile(r"[-+]?[0-9]{1,400}")
_FLOAT: Final = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]{1,3})?")
_NUMBER_STARTS: Final = frozenset("0123456789+-.")
_TOO_DEEP: Final = f"the data is nested deeper than {DEPTH_MAX} levels"


def load(text: str, *, unique_keys: bool = False) -> Any:
    """Return the data of a JSON or YAML document. Raises `InvalidConfig` with the fact `line`."""
    json_error = None
    if text.lstrip()[:1] == "{":
        try:
            data = lossless_json.loads_stored(text)
        except orjson.JSONDecodeError as error:
            # YAML in flow style also starts with a brace.
            json_error = _error(f"invalid JSON: {error.msg}", error.lineno)
        else:
            _check_depth(data)
            return data
    try:
        return _load_yaml(text, unique_keys=unique_keys)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None)
        problem = getattr(error, "problem", None) or getattr(error, "reason", error)
        line = mark.line + 1 if mark else 1
        raise json_error or _error(f"invalid YAML: {problem}", line) from None


def resolve_scalar(text: str) -> Any:
    """Return the value of an unquoted scalar."""
    if text in _CONSTANTS:
        return _CONSTANTS[text]
    if text[0] not in _NUMBER_STARTS:
        return text
    if _INTEGER.fullmatch(text):
        return exact_integer(int(text))
    return float(text) if _FLOAT.fullmatch(text) and math.isfinite(float(text)) else text


def _load_yaml(text: str, *, unique_keys: bool) -> Any:
    loader = (yaml.CSafeLoader if yaml.__with_libyaml__ else yaml.SafeLoader)(text)
    # A map is collected as a flat list of keys and values, which keeps this loop short.
    items: list[Any] = []
    expects_key = is_map = False
    stack: list[tuple[list[Any], bool, str | None, int]] = []
    anchors: dict[str, tuple[Any, int]] = {}
    size = aliased = 0
    event: Any
    for event in iter(loader.get_event, None):  # type: ignore[union-attr,unused-ignore]
        kind, start, anchor = type(event), size, None
        if kind is yaml.ScalarEvent:
            value, anchor = event.value, event.anchor
            size += 1 + len(value) // _ALIASED_TEXT_PER_VALUE
            if not expects_key and event.implicit[0]:
                value = resolve_scalar(value)
        elif kind is yaml.MappingStartEvent or kind is yaml.SequenceStartEvent:
            if len(stack) >= DEPTH_MAX:
                raise _error(_TOO_DEEP, event.start_mark.line + 1)
            stack.append((items, is_map, event.anchor, size))
            items, size = [], size + 1
            expects_key = is_map = kind is yaml.MappingStartEvent
            continue
        elif kind is yaml.MappingEndEvent or kind is yaml.SequenceEndEvent:
            value = _as_map(items, event, unique_keys=unique_keys) if is_map else items
            items, is_map, anchor, start = stack.pop()
        elif kind is yaml.AliasEvent:
            value, added = _resolve_alias(event, anchors, aliased)
            size, aliased = size + added, aliased + added
        else:
            continue
        if anchor:
            anchors[anchor] = value, size - start
        items.append(value)
        expects_key = is_map and not len(items) % 2
    if len(items) > 1:
        raise _error("the file contains more than one YAML document", 1)
    if aliased:
        _check_depth(items)
    return items[0] if items else None


def _resolve_alias(
    event: Any, anchors: dict[str, tuple[Any, int]], aliased: int
) -> tuple[Any, int]:
    line = event.start_mark.line + 1
    if event.anchor not in anchors:
        raise _error(f"the alias *{event.anchor} is undefined or contains itself", line)
    if aliased + anchors[event.anchor][1] > _ALIASED_VALUES_MAX:
        raise _error(f"YAML aliases expand to more than {_ALIASED_VALUES_MAX:,} values", line)
    return anchors[event.anchor]


def _as_map(items: list[Any], event: Any, *, unique_keys: bool) -> dict[str, Any]:
    keys = items[::2]
    if not all(type(key) is str for key in keys):
        raise _error("a map key must be a string", event.start_mark.line + 1)
    result = dict(zip(keys, items[1::2], strict=True))
    if unique_keys and len(result) < len(keys):
        repeated = Counter(keys).most_common(1)[0][0]
        raise _error(f"the map that ends here has {repeated} twice", event.start_mark.line + 1)
    if isinstance(result.get("<<"), dict | list):
        merged = result.pop("<<")
        for other in merged if isinstance(merged, list) else [merged]:
            result = {**other, **result} if isinstance(other, dict) else result
    return result


def _check_depth(data: Any) -> None:
    level = [data]
    for _ in range(DEPTH_MAX + 1):
        level = [
            child
            for parent in level
            for child in (parent.values() if type(parent) is dict else parent)
            if type(child) is dict or type(child) is list
        ]
        if not level:
            return
    raise _error(_TOO_DEEP, 1)


def _error(message: str, line: int) -> InvalidConfig:
    return InvalidConfig(message, line=line)
