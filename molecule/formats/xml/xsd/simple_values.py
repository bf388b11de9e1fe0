"""Convert the values of simple types between XML text and JSON.

Decimals are strings in JSON, so that amounts stay exact. Dates and binary data are strings too.
"""

import base64
import math
import re
from collections.abc import Callable
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from typing import Any, Final

from molecule.expression.template import format_scalar
from molecule.formats.xml.xsd.model import ANY_SIMPLE_TYPE, XS, SimpleType, qualify
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import exact_integer

_BOOLEANS: Final = {"true": True, "1": True, "false": False, "0": False}
_EXPONENT_MAX: Final = 100
_MICROSECOND_DIGITS: Final = 6
_WHITESPACE: Final = re.compile(r"[ \t\r\n]+")
_DECIMAL: Final = r"[-+]?(?:\d+(?:\.\d*)?|\.\d+)"
_ZONE: Final = r"(?P<zone>Z|[-+]\d\d:\d\d)?"
_CLOCK: Final = rf"\d\d:\d\d:\d\d)(?:\.(?P<fraction>\d+))?{_ZONE}"
_SYNTAX: Final = {
    kind: re.compile(pattern, re.ASCII)
    for kind, pattern in {
        "boolean": "true|false|1|0",
        "integer": r"[-+]?\d{1,1000}",
        "decimal": _DECIMAL,
        "double": rf"{_DECIMAL}(?:[eE][-+]?\d+)?|[-+]?INF|NaN",
        "dateTime": rf"(?P<whole>-?\d{{4,}}-\d\d-\d\d[T ]{_CLOCK}",
        "time": rf"(?P<whole>{_CLOCK}",
        "date": rf"-?\d{{4,}}-\d\d-\d\d{_ZONE}",
        "gYearMonth": rf"-?\d{{4,}}-\d\d{_ZONE}",
        "gYear": rf"-?\d{{4,}}{_ZONE}",
        "gMonthDay": rf"--\d\d-\d\d{_ZONE}",
        "gMonth": rf"--\d\d{_ZONE}",
        "gDay": rf"---\d\d{_ZONE}",
        "duration": r"-?P[\dYMDTHS.]+",
    }.items()
}
_PRIMITIVES: Final = (*_SYNTAX, "string", "base64Binary", "hexBinary", "anyURI", "QName")
_RESTRICTIONS: Final = {
    "decimal": "integer",
    "integer": "long nonNegativeInteger nonPositiveInteger",
    "long": "int",
    "int": "short",
    "short": "byte",
    "nonPositiveInteger": "negativeInteger",
    "nonNegativeInteger": "positiveInteger unsignedLong",
    "unsignedLong": "unsignedInt",
    "unsignedInt": "unsignedShort",
    "unsignedShort": "unsignedByte",
    "string": "normalizedString",
    "normalizedString": "token",
    "token": "language Name NMTOKEN",
    "Name": "NCName",
    "NCName": "ID IDREF ENTITY",
}


def _built_in_types() -> dict[str, SimpleType]:
    kinds = {name: name for name in _PRIMITIVES} | {"float": "double", "NOTATION": "QName"}
    kinds |= dict.fromkeys(("NMTOKENS", "IDREFS", "ENTITIES"), "token")
    types = {name: SimpleType(XS + name, kind, ANY_SIMPLE_TYPE) for name, kind in kinds.items()}
    for base, names in _RESTRICTIONS.items():
        for name in names.split():
            kind = name if name in ("integer", "normalizedString", "token") else types[base].kind
            types[name] = SimpleType(XS + name, kind, types[base])
    return {one.name: one for one in (*types.values(), ANY_SIMPLE_TYPE)}


BUILT_IN_TYPES: Final = _built_in_types()


def resolve_prefix(text: str, node: Any) -> str:
    """Return a `prefix:name` in `node` as `{NAMESPACE}name`. An unknown prefix stays."""
    prefix, _, name = text.strip().rpartition(":")
    namespaces = node.nsmap | {"xml": "http://www.w3.org/XML/1998/namespace"}
    if prefix and prefix not in namespaces:
        return text.strip()
    return qualify(namespaces.get(prefix or None), name)


def from_text(text: str, simple: SimpleType, node: Any) -> Any:
    """Return the JSON value of text in `node`. Text that does not fit the type stays a string."""
    if simple.kind == "string":
        return text
    if simple.kind == "normalizedString":
        return re.sub(r"[\t\r\n]", " ", text)
    token = _WHITESPACE.sub(" ", text).strip(" ")
    if simple.kind == "list":
        return [from_text(item, simple.members[0], node) for item in token.split(" ") if item]
    if simple.kind == "union":
        member = next((one for one in simple.members if _matches(token, one)), ANY_SIMPLE_TYPE)
        return from_text(text, member, node)
    if simple.kind == "QName":
        return resolve_prefix(token, node) if token else ""
    return _atomic_value(token, simple.kind)


def _atomic_value(token: str, kind: str) -> Any:
    value: Any = token
    if kind == "base64Binary":
        value = token.replace(" ", "")
    elif kind == "decimal":
        with suppress(ValueError):
            value = f"{_number(token):f}"
    elif kind in _SYNTAX and (match := _SYNTAX[kind].fullmatch(token)):
        if kind == "boolean":
            value = _BOOLEANS[token]
        elif kind == "integer":
            value = exact_integer(int(token))
        elif kind == "double" and math.isfinite(float(token)):
            value = _double(token)
        elif kind in ("dateTime", "time"):
            value = _timestamp(match)
    elif kind == "dateTime" and re.fullmatch(r"\d{4}-\d\d-\d\d", token):
        value = f"{token}T00:00:00"
    return value


def _double(token: str) -> float:
    """Return the float, with its digits unless they are more than it holds."""
    digits = token if "e" in token.lower() else f"{Decimal(token):f}"
    try:
        number = lossless_json.loads(digits)
    except ValueError:  # XML Schema allows forms that JSON does not, such as `+.5E3`.
        return float(token)
    return number if isinstance(number, float) else float(token)


def _timestamp(match: re.Match[str]) -> str:
    """Spell equal times alike, with at least microseconds if there is a fraction."""
    digits = (match["fraction"] or "").rstrip("0")
    fraction = f".{digits.ljust(_MICROSECOND_DIGITS, '0')}" if digits else ""
    return (
        match["whole"].replace(" ", "T") + fraction + (match["zone"] or "").replace("Z", "+00:00")
    )


def _matches(token: str, simple: SimpleType) -> bool:
    """Return whether text belongs to a member of a union."""
    if simple.enumeration and token not in simple.enumeration:
        return False
    with suppress(re.error):  # Python lacks some of XML Schema's character classes.
        if simple.patterns and not any(re.fullmatch(one, token) for one in simple.patterns):
            return False
    if simple.kind == "list":
        return all(_matches(item, simple.members[0]) for item in token.split())
    if simple.kind == "union":
        return any(_matches(token, member) for member in simple.members)
    return simple.kind not in _SYNTAX or _SYNTAX[simple.kind].fullmatch(token) is not None


def to_text(value: Any, simple: SimpleType, prefixed: Callable[[str], str]) -> str:
    """Return the XML text of a value. Raises `ValueError` if it does not fit the type.

    `prefixed` turns `{NAMESPACE}name` into `prefix:name`.
    """
    if simple.kind == "list":
        items = value.split() if isinstance(value, str) else value
        items = items if isinstance(items, list) else [items]
        texts = [to_text(item, simple.members[0], prefixed) for item in items]
        if any(not text or _WHITESPACE.search(text) for text in texts):
            raise ValueError("the items of this list cannot be empty or contain spaces")
        return " ".join(texts)
    if simple.kind == "union":
        for member in simple.members:
            with suppress(ValueError):
                text = to_text(value, member, prefixed)
                if _matches(text, member) and not isinstance(value, str):
                    return text
        simple = ANY_SIMPLE_TYPE
    if isinstance(value, bytes):
        encode = {"base64Binary": base64.b64encode, "hexBinary": base64.b16encode}.get(simple.kind)
        return (encode(value) if encode else value).decode()
    if not isinstance(value, str | int | float):
        raise ValueError(f"must be of type {simple.kind}")  # noqa: TRY004
    text = format_scalar(value)
    return prefixed(text) if simple.kind == "QName" else _atomic_text(text, simple.kind)


def _atomic_text(text: str, kind: str) -> str:
    if kind == "decimal":
        return f"{_number(text):f}"
    if kind == "integer":
        text = re.sub(r"\.0+$", "", text)
    is_checked = kind in ("boolean", "integer", "double") or kind.startswith("g")
    if is_checked and not _SYNTAX[kind].fullmatch(text):
        raise ValueError(f"must be of type {kind}")
    if kind == "boolean":
        return format_scalar(_BOOLEANS[text])
    return str(int(text)) if kind == "integer" else text


def _number(text: str) -> Decimal:
    with suppress(InvalidOperation):
        number = Decimal(text)
        if number.is_finite() and abs(number.adjusted()) <= _EXPONENT_MAX:
            return number
    raise ValueError("must be of type decimal")
