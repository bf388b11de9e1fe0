"""Write documents as XML, in the structure that the reader produces.

Children are written in the order of `layout.order`, or else of the element's `#order`, or else of
its fields.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import lru_cache
from operator import itemgetter
from typing import Any, Final

from molecule.expression.expression import data_error
from molecule.formats import decimal_strings
from molecule.formats.xml.declarations import declared_name
from molecule.formats.xml.layout import XmlLayout
from molecule.formats.xml.names import PIECES, SEQUENCE, TEXT, import_etree

_DEPTH_MAX: Final = 100
_CACHED_MAX: Final = 1_024


def format_xml(
    batches: Iterable[list[Any]], count: int, layout: XmlLayout, charset: str
) -> Iterator[str]:
    """Yield `count` rows as record elements, nested in the ancestors from `layout.record`.

    Raises `StepError` (data). Characters outside the charset can occur in text, but never in names.
    """
    writer = _Writer(layout, charset)
    binding = layout.binding
    *ancestors, record = (*binding.ancestors, binding.record.name) if binding else layout.record
    if not ancestors and count != 1:
        message = (
            f"{count} documents need an enclosing root element; use a path such as "
            f"`record: ROOT/{record}`"
        )
        raise data_error(f"layout.record: {message}", field="format")
    yield f'<?xml version="1.0" encoding="{declared_name(charset)}"?>\n'
    if binding:
        from molecule.formats.xml.bound_writing import format_records

        yield from format_records(batches, binding, charset)
        return
    end_tags = [] if count else [_format_tree([], writer, ancestors, record)]
    for index, rows in enumerate(batches):
        text, *names = _format_tree(rows, writer, ancestors, record).rsplit("</", len(ancestors))
        end_tags = [f"</{name}" for name in names]
        yield text.split(">", len(ancestors))[-1] if index else text
    yield "".join(end_tags) + "\n"


def _format_tree(rows: list[Any], writer: _Writer, ancestors: list[str], record: str) -> str:
    try:
        root = parent = None
        for name in ancestors:
            parent = writer.element(parent, name)
            root = parent if root is None else root
        for row in rows:
            element = writer.element(parent, record)
            root = element if root is None else root
            writer.fill(element, record, row, depth=1)
    except ValueError as error:
        raise data_error(f"format xml: {error}", field="format") from None
    content: str = import_etree().tostring(root, encoding="unicode")
    return content


class _Writer:
    def __init__(self, layout: XmlLayout, charset: str) -> None:
        self._charset = charset
        self._etree = import_etree()
        self._layout = layout
        self._has_paths = any("/" in name for name in layout.order)
        names = layout.names
        self._prefixes: dict[str | None, str] = {}
        self._prefixes.update(names.namespaces)
        if names.default:
            self._prefixes[None] = names.default
        self._declaration = lru_cache(_CACHED_MAX)(self._declaration_of)
        self._members = lru_cache(_CACHED_MAX)(self._members_of)

    def element(self, parent: Any, name: str) -> Any:
        """Create an element as the last child of `parent`. Raises `ValueError` for a bad name."""
        tag, default = self._declaration(name)
        if parent is None:
            return self._etree.Element(tag, nsmap=self._prefixes | default)
        return self._etree.SubElement(parent, tag, None, default or None)

    def _declaration_of(self, name: str) -> tuple[str, dict[str | None, str]]:
        tag = self._tag(name)
        # lxml neither undeclares the default namespace nor declares it again by itself.
        default: dict[str | None, str] = {}
        if self._layout.names.default and name.find(":") <= 0:
            default[None] = self._layout.names.default if tag.startswith("{") else ""
        return tag, default

    def fill(self, element: Any, name: str, value: Any, *, depth: int) -> None:
        """Set an element's attributes, children and text from `value`. Raises `ValueError`."""
        if depth > _DEPTH_MAX:
            raise ValueError(f"{name}: the value is nested more than {_DEPTH_MAX} levels deep")
        if not isinstance(value, dict):
            element.text = _text(value, name)
            return
        attributes, children = self._members(name, tuple(value))
        if TEXT in value and PIECES not in value:
            element.text = text = _text(value[TEXT], name)
            if children and text:
                raise ValueError(
                    f"{name}: an element cannot have both text and child elements; for mixed "
                    f"content, put the texts in `{PIECES}` and their places in `{SEQUENCE}`"
                )
        for key in attributes:
            if value[key] is not None:
                tag = self._tag(key[1:], is_attribute=True)
                element.set(tag, _text(value[key], f"{name}.{key}"))
        if PIECES in value:
            self._fill_mixed(element, name, value, dict(children), depth)
            return
        if SEQUENCE in value and self._declared_order(name) is None:
            paths = dict(children)
            for key, item in _in_sequence(value, paths, name):
                self.fill(self.element(element, key), paths[key], item, depth=depth + 1)
            return
        for key, path in children:
            inner = value[key]
            if type(inner) is str and depth < _DEPTH_MAX:
                self.element(element, key).text = inner
                continue
            for item in inner if isinstance(inner, list) else (inner,):
                if item is not None:
                    self.fill(self.element(element, key), path, item, depth=depth + 1)

    def _fill_mixed(
        self, element: Any, name: str, value: dict[str, Any], paths: dict[str, str], depth: int
    ) -> None:
        last = None
        for key, item in _in_sequence(value, paths, name):
            if key != PIECES:
                last = self.element(element, key)
                self.fill(last, paths[key], item, depth=depth + 1)
            elif last is None:
                element.text = (element.text or "") + _text(item, name)
            else:
                last.tail = (last.tail or "") + _text(item, name)
        # A step that has replaced the text, perhaps to hide it, must not get the old one written.
        if TEXT in value and _text(value[TEXT], name) != "".join(element.itertext()):
            raise ValueError(
                f"{name}: `{TEXT}` differs from the text in `{PIECES}` and the child elements; "
                f"remove `{TEXT}`, or else those fields"
            )

    def _members_of(
        self, name: str, keys: tuple[str, ...]
    ) -> tuple[list[str], list[tuple[str, str]]]:
        """Return an element's attributes, and its children with their paths, in order."""
        attributes = [key for key in keys if key.startswith("_") and key != TEXT]
        children = [key for key in keys if not key.startswith("_") and key != SEQUENCE]
        if PIECES not in keys:  # Reordering the words of a sentence would change it.
            children = self._ordered(name, children)
        return attributes, [(key, f"{name}/{key}" if self._has_paths else key) for key in children]

    def _tag(self, name: str, *, is_attribute: bool = False) -> str:
        # Text can use character references for what the charset lacks, but a name cannot.
        name.encode(self._charset)
        return self._layout.names.tag(name, is_attribute=is_attribute)

    def _declared_order(self, name: str) -> tuple[str, tuple[str, ...]] | None:
        """Return the entry of `layout.order` for an element's path, if there is one."""
        while "/" in name and name not in self._layout.order:
            name = name.partition("/")[2]
        return (name, self._layout.order[name]) if name in self._layout.order else None

    def _ordered(self, path: str, children: list[str]) -> list[str]:
        if (declared := self._declared_order(path)) is None:
            return children
        name, order = declared
        unknown = set(children) - set(order)
        if unknown:
            raise ValueError(
                f"{name}.{min(unknown)}: this element is not listed in layout.order.{name}"
            )
        return sorted(children, key=order.index)


def _in_sequence(
    value: dict[str, Any], children: Iterable[str], name: str
) -> list[tuple[str, Any]]:
    """Return each child with its name, in the sequence of `#order`. Raises `ValueError`.

    A step may have changed the children. A name without a child left is skipped. A further child
    follows the last one of its name, or else of the field before it.
    """
    sequence = value.get(SEQUENCE) or []
    if not isinstance(sequence, list) or not all(isinstance(key, str) for key in sequence):
        raise ValueError(f"{name}.{SEQUENCE}: must be a list of the names of child elements")
    positions = defaultdict(list)
    for position, key in enumerate(sequence):
        positions[key].append(position)
    placed, last = [], -1
    for key in children:
        own = positions[key]
        items = value[key] if isinstance(value[key], list) else [value[key]]
        for at, item in enumerate(items):
            last = own[min(at, len(own) - 1)] if own else last
            if item is not None:
                placed.append((last, key, item))
    return [(key, item) for _, key, item in sorted(placed, key=itemgetter(0))]


def _text(value: Any, path: str) -> str:
    if value is None:
        return ""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return value
    try:
        return decimal_strings.format_decimal(value)
    except ValueError as error:
        raise ValueError(f"{path}: {error}") from None
