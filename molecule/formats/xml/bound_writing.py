"""Write conformed records as the XML that their schema describes."""

import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats.decimal_strings import number_text
from molecule.formats.schemas.mismatch import mismatch_error
from molecule.formats.xml.binding import MARKUP, Content, Member, Role, XmlBinding
from molecule.formats.xml.documents import decode_xml, parse_xml
from molecule.formats.xml.names import SEQUENCE, TEXT, XML_NAMESPACE, import_etree
from molecule.formats.xml.xsd.model import XSI, local_name, namespace_of
from molecule.model.types.shapes import UNKNOWN

_ESCAPES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", "\r": "&#13;"})
_ATTRIBUTE_ESCAPES: Final = _ESCAPES | str.maketrans({'"': "&quot;", "\n": "&#10;", "\t": "&#9;"})
_FORBIDDEN: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")
_TAG_NAME: Final = re.compile(r"<[^\s/>]+")


def format_records(
    batches: Iterable[list[Any]], binding: XmlBinding, charset: str
) -> Iterator[str]:
    """Yield the root element in pieces. Raises `StepError` (data), also if an XSD rejects it."""
    try:
        start = end = namespace = ""
        for tag in binding.ancestors:
            name = _checked(local_name(tag), charset)
            start += f"<{name}{_default_namespace(namespace_of(tag), namespace)}>"
            end, namespace = f"</{name}>{end}", namespace_of(tag)
        yield start
        texts: list[str] = []
        for rows in batches:
            outer = "" if binding.xsd and binding.is_global else namespace
            texts = [_RecordWriter(binding, charset).record(row, outer) for row in rows]
            _validate(texts if binding.is_global else ["".join((start, *texts, end))], binding)
            yield "".join(texts)
        if not texts and not binding.is_global:
            _validate([start + end], binding)
        yield f"{end}\n"
    except ValueError as error:
        raise data_error(f"format xml: {error}", field="format") from None


def _validate(documents: list[str], binding: XmlBinding) -> None:
    for document in documents:
        if binding.xsd and (mismatches := binding.xsd.mismatches(parse_xml(document))):
            raise mismatch_error(mismatches, binding.schema.name)


class _RecordWriter:
    """Writes one record, which declares the prefixes that it uses. Raises `ValueError`."""

    def __init__(self, binding: XmlBinding, charset: str) -> None:
        self._binding, self._charset = binding, charset
        self._used: dict[str, str] = {}
        self._parts: list[str] = []

    def record(self, value: Any, default: str) -> str:
        """Return the record element, inside a parent with this default namespace."""
        self._element(self._binding.record, value, {}, default)
        self._parts[0] += "".join(
            _attribute(f"xmlns:{prefix}", uri) for uri, prefix in self._used.items()
        )
        return "".join(self._parts)

    def _element(
        self, member: Member, value: Any, siblings: Mapping[str, Any], default: str
    ) -> None:
        parts, name, namespace = self._parts, member.name, member.namespace or ""
        if namespace in self._binding.prefixes:
            name, namespace = self._prefixed(namespace, name), default
        else:
            _checked(name, self._charset)
        parts.append(f"<{name}{_default_namespace(namespace, default)}")
        if isinstance(value, dict):
            content = _content(member, value)
            self._attributes(content.attributes, value)
            parts.append(">")
            if value.get(TEXT) is not None:
                parts.append(_text(value[TEXT], content.by_field[TEXT]).translate(_ESCAPES))
            self._children(content, value, namespace)
        else:
            self._attributes(member.attributes, siblings)
            if value is None and member.settings.get("nillable"):
                parts.append(_attribute(self._prefixed(XSI[1:-1], "nil"), "true"))
            parts.append(">" if value is None else f">{_text(value, member).translate(_ESCAPES)}")
        parts.append(f"</{name}>")

    def _children(self, content: Content, fields: Mapping[str, Any], default: str) -> None:
        for member in content.children:
            value: Any = fields.get(member.field)
            if value is None and not _writes_null(member, fields):
                continue
            items: list[Any] = value if isinstance(value, list) else [value]
            for item in items:
                is_markup = member.settings.get("markup") and isinstance(item, dict)
                if member.role is Role.GROUP:
                    self._children(member.content, item, default)
                elif member.role is Role.WILDCARD:
                    self._markup(item, member, default)
                elif is_markup and item.keys() == {MARKUP}:
                    self._markup(item[MARKUP], member, default)
                else:
                    self._element(member, item, fields, default)

    def _attributes(self, members: Mapping[str, Member], fields: Mapping[str, Any]) -> None:
        for member in members.values():
            value = fields.get(member.field)
            if value is None and (value := member.settings.get("default")) is None:
                continue
            text = _text(value, member)
            if full_name := member.settings.get("types", {}).get(text):
                text = self._prefixed(namespace_of(full_name), text)
            self._parts.append(
                _attribute(self._prefixed(member.namespace or "", member.name), text)
            )

    def _prefixed(self, namespace: str, name: str) -> str:
        _checked(name, self._charset)
        if namespace in ("", XML_NAMESPACE):
            return f"xml:{name}" if namespace else name
        if namespace not in self._used:
            known = self._binding.prefixes
            prefix = "xsi" if namespace == XSI[1:-1] else f"ns{len(self._used)}"
            while prefix in known.values():
                prefix += "_"
            self._used[namespace] = _checked(known.get(namespace, prefix), self._charset)
        return f"{self._used[namespace]}:{name}"

    def _markup(self, value: Any, member: Member, default: str) -> None:
        try:
            root = parse_xml(decode_xml(str(value)))
        except ValueError as error:
            raise ValueError(f"{member.field} must hold one XML element: {error}") from None
        text = import_etree().tostring(root, encoding="unicode")
        if default and None not in root.nsmap:
            text = _TAG_NAME.sub(r'\g<0> xmlns=""', text, count=1)
        self._parts.append(text)


def _content(member: Member, fields: Mapping[str, Any]) -> Content:
    """Return an object's members, followed by its undeclared fields."""
    declared = member.content.by_field
    if fields.keys() <= declared.keys():
        return member.content
    others = [name for name in fields if name not in declared and name != SEQUENCE]
    return Content(
        [*declared.values(), *(Member(k, UNKNOWN, member.namespace, {}) for k in others)]
    )


def _writes_null(member: Member, fields: Mapping[str, Any]) -> bool:
    if member.is_list:
        return False
    if member.field in fields and (member.shape.required or member.settings.get("nillable")):
        return True
    return any(fields.get(one.field) is not None for one in member.attributes.values())


def _text(value: Any, member: Member) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if type(value) is str:
        if match := _FORBIDDEN.search(value):
            raise ValueError(f"{member.field}: XML cannot hold the character {match[0]!r}")
        return value
    if not isinstance(value, int | float | str):
        raise ValueError(f"{member.field}: expected a string or a number")  # noqa: TRY004
    return number_text(value, member.places)


def _attribute(name: str, text: str) -> str:
    return f' {name}="{text.translate(_ATTRIBUTE_ESCAPES)}"'


def _default_namespace(namespace: str, inherited: str) -> str:
    return "" if namespace == inherited else _attribute("xmlns", namespace)


@lru_cache(maxsize=4096)
def _checked(name: str, charset: str) -> str:
    try:
        import_etree().QName("urn:any", name)
        name.encode(charset)  # Only text can use character references.
    except ValueError:
        raise ValueError(
            f"{name!r} is not a valid XML name in {charset}; give the field `xml: {{name: NAME}}`"
        ) from None
    return name
