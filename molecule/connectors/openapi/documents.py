"""Navigate the documents of an OpenAPI description, following references between them."""

import codecs
import posixpath
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import unquote, urljoin

from molecule.component.conversions import plain_yaml
from molecule.component.imported_api import Description, Unsupported
from molecule.model.errors import InvalidConfig
from molecule.model.types.exact_number import FLOATS

_CHAIN_MAX: Final = 20
_VALUES_MAX: Final = 1_000_000


@dataclass(frozen=True, slots=True)
class Node:
    """A value and its location. A missing or mistyped value behaves like an empty one."""

    value: Any
    document: str = ""
    """The URL of the document, or its path relative to the main one, which is ""."""
    pointer: str = ""
    is_shared: bool = False
    """True if the value was reached through a reference, so that others may use it too."""

    @property
    def location(self) -> str:
        """The location, written as a reference."""
        return f"{self.document}#{self.pointer}"

    def __getitem__(self, key: str) -> Node:
        """Return an entry of a map."""
        return self._child(key, self.value.get(key) if isinstance(self.value, dict) else None)

    def entries(self) -> Iterator[tuple[str, Node]]:
        """Yield the entries of a map."""
        for key in self.value if isinstance(self.value, dict) else ():
            yield key, self[key]

    def elements(self) -> list[Node]:
        """Return the elements of a list."""
        values = self.value if isinstance(self.value, list) else ()
        return [self._child(str(index), value) for index, value in enumerate(values)]

    @property
    def text(self) -> str:
        """The value if it is a string or number, or else ""."""
        return str(self.value) if type(self.value) in (str, int, *FLOATS) else ""

    def _child(self, key: str, value: Any) -> Node:
        pointer = f"{self.pointer}/{key.replace('~', '~0').replace('/', '~1')}"
        return Node(value, self.document, pointer, self.is_shared)


class Documents:
    """The documents of one description, and the unsupported constructs found in them."""

    def __init__(self, description: Description) -> None:
        self._fetch = description.fetch
        self.root = Node(_parse(description.content))
        self._loaded: dict[str, Any] = {"": self.root.value}
        self._values = 0
        self.unsupported: dict[Unsupported, None] = {}

    def report(self, node: Node, what: str, operation: str = "") -> None:
        """Record an unsupported construct, once."""
        self.unsupported[Unsupported(node.location, what, operation)] = None

    def count(self, values: int) -> None:
        """Count translated values, because references can multiply a small description."""
        self._values += values
        if self._values > _VALUES_MAX:
            raise InvalidConfig(f"the description expands to more than {_VALUES_MAX:,} values")

    def resolve(self, node: Node) -> Node:
        """Follow references to a value. One that cannot be followed is reported and gives None."""
        start = node
        for _ in range(_CHAIN_MAX):
            if not node["$ref"].text:
                return node
            node = self.follow(node)
        self.report(start, "the reference is circular and is ignored")
        return Node(None)

    def follow(self, node: Node) -> Node:
        """Return the target of a node's `$ref`."""
        reference = node["$ref"].text
        address, _, fragment = reference.partition("#")
        try:
            document = _join(node.document, address)
            value, pointer = self._load(document), unquote(fragment)
            return Node(_at(value, pointer), document, pointer, is_shared=True)
        except InvalidConfig as error:
            self.report(node, f"the reference {reference[:200]} is ignored: {error.message}")
            return Node(None)

    def _load(self, document: str) -> Any:
        if document not in self._loaded:
            try:
                if self._fetch is None:
                    raise InvalidConfig("it points to another document")
                self._loaded[document] = _parse(self._fetch(document))
            except InvalidConfig as error:
                self._loaded[document] = error
        if isinstance(loaded := self._loaded[document], InvalidConfig):
            raise InvalidConfig(loaded.message)
        return loaded


def decode(content: bytes, errors: str = "strict") -> str:
    """Return the text of a file in UTF-8, or in UTF-16 with a byte order mark."""
    is_utf16 = content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
    return content.decode("utf-16" if is_utf16 else "utf-8-sig", errors)


def short_text(text: str, length_max: int = 160) -> str:
    """Return the first sentence of a description, on one line."""
    paragraph = text[: length_max * 4].strip().removeprefix("<p>").partition("\n\n")[0]
    sentence, stop, _ = " ".join(paragraph.partition("</p>")[0].split()).partition(". ")
    sentence += stop.strip()
    return sentence if len(sentence) <= length_max else f"{sentence[: length_max - 3]}..."


def _parse(content: bytes) -> Any:
    try:
        return plain_yaml.load(decode(content))
    except UnicodeDecodeError as error:
        raise InvalidConfig(
            f"byte {error.start} is not valid {error.encoding.upper()}; save the file as UTF-8"
        ) from None
    except InvalidConfig as error:
        raise InvalidConfig(f"line {error.facts['line']}: {error.message}") from None


def _join(document: str, address: str) -> str:
    if not address:
        return document
    if "://" not in document and "://" not in address:
        return posixpath.normpath(posixpath.join(posixpath.dirname(document), address))
    try:
        return urljoin(document, address)
    except ValueError:
        raise InvalidConfig("it is not a valid URL") from None


def _at(value: Any, pointer: str) -> Any:
    if pointer and not pointer.startswith("/"):
        raise InvalidConfig("named anchors are not supported")
    for part in pointer.split("/")[1:]:
        key = part.replace("~1", "/").replace("~0", "~")
        try:
            value = value[int(key)] if isinstance(value, list) else value[key]
        except LookupError, TypeError, ValueError:
            raise InvalidConfig("its target does not exist") from None
    return value
