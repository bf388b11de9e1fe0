"""Compile an XSD from a repository's `schemas/` folder, and validate documents against it.

Invariant: includes and imports resolve only to files of that folder, never to a disk or a network.
"""

import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from itertools import islice
from threading import Lock
from typing import Any, Final
from urllib.parse import quote, unquote, urlsplit

from molecule.formats.schemas.mismatch import Mismatch
from molecule.formats.xml.documents import InvalidXml, decode_xml, parse_xml
from molecule.formats.xml.names import import_etree
from molecule.model.errors import InvalidConfig, StepError

FOLDER: Final = "schemas/"
REFERENCE_TAGS: Final = tuple(
    f"{{http://www.w3.org/2001/XMLSchema}}{name}" for name in ("include", "import", "redefine")
)
_INLINE: Final = f"{FOLDER}(inline)"
_EMPTY: Final = '<schema xmlns="http://www.w3.org/2001/XMLSchema"/>'
_URL_PREFIX: Final = "repository:/"
_VIOLATIONS_MAX: Final = 20
_MESSAGE_LENGTH_MAX: Final = 400
_NAMESPACE: Final = re.compile(r"\{[^{}\s]*:[^{}\s]*\}")
# libxml2 creates its built-in types in the first compilation, without a lock of its own.
_COMPILE_LOCK: Final = Lock()
_COMPILE_ATTEMPTS_MAX: Final = 20


@dataclass(frozen=True, slots=True)
class Violation:
    """One reason why a document is invalid. `path` is empty if it is not well-formed."""

    line: int
    path: str
    message: str


class XmlSchema:
    """A compiled XSD. `files` holds the text of the repository files that it consists of."""

    def __init__(self, main: str, texts: Mapping[str, str]) -> None:
        etree = import_etree()

        class Resolver(etree.Resolver):  # type: ignore[name-defined,misc]  # imported lazily
            def resolve(self, url: str, _public_id: str, context: Any) -> Any:
                # Returning None would let libxml2 open the URL itself.
                path = posixpath.normpath(unquote(url.removeprefix(_URL_PREFIX)))
                text = _without_doctype(texts[path]) if path in texts else "<"
                return self.resolve_string(text.encode(), context, base_url=url)

        self.files = {path: text for path, text in texts.items() if path != _INLINE}
        self._lock = Lock()
        base_url = _URL_PREFIX + quote(main)
        root = parse_xml(texts[main], base_url=base_url, resolver=Resolver(), is_schema=True)
        try:
            self._schema = _compile_element(root)
        except etree.XMLSchemaParseError as error:
            first = next(iter(error.error_log.filter_from_errors()), None)
            if first is None or not first.line:
                raise InvalidConfig(f"{main} is not a valid XSD 1.0 schema: {error}") from None
            file = unquote(first.filename.removeprefix(_URL_PREFIX))
            raise InvalidConfig(f"{file}: line {first.line}: {first.message}") from None

    def violations(self, content: bytes | str) -> list[Violation]:
        """Return the first violations in a document; an empty list if it is valid."""
        try:
            root = parse_xml(decode_xml(content))
        except InvalidXml as error:
            return [Violation(error.line, "", error.reason)]
        return [
            Violation(error.line, _locate(root, error.path)[0], _message(error))
            for error in self._errors(root)
        ]

    def mismatches(self, root: Any) -> list[Mismatch]:
        """Return the first violations in an element, with paths as a document has them."""
        result = []
        for error in self._errors(root):
            path, element = _locate(root, error.path)
            steps = re.findall(r"[^/\[\]]+", path)[1:]
            location = tuple(int(step) - 1 if step.isdigit() else step for step in steps)
            value: Any = {} if len(element) else element.text or ""
            result.append(Mismatch(location, value, f"what the XSD allows ({_message(error)})"))
        return result

    def _errors(self, root: Any) -> list[Any]:
        with self._lock:  # All validations against one schema share its error log.
            is_valid = self._schema.validate(root)
            return [] if is_valid else list(islice(self._schema.error_log, _VIOLATIONS_MAX))


def load_schema(source: str, files: Mapping[str, bytes] | None) -> XmlSchema:
    """Compile the XSD at a repository path, or an inline one. Raises `InvalidConfig`.

    Without `files`, a path yields a schema that no document matches.
    """
    main = _INLINE if source.lstrip().startswith("<") else posixpath.normpath(source)
    if files is None:
        return load_schema(source if main == _INLINE else _EMPTY, {})
    texts: dict[str, str] = {}
    pending = [(main, "")]
    while pending:
        path, origin = pending.pop()
        if path in texts:
            continue
        if path != _INLINE and not (path.startswith(FOLDER) and path in files):
            raise InvalidConfig(f"{origin}{path} is not a file in the repository's {FOLDER} folder")
        try:
            texts[path] = decode_xml(source if path == _INLINE else files[path])
            root = parse_xml(texts[path], is_schema=True)
        except (InvalidXml, StepError) as error:
            raise InvalidConfig(f"{path}: {error}") from None
        for reference in root.iterchildren(*REFERENCE_TAGS):
            if not (location := reference.get("schemaLocation")):
                continue
            origin = f"{path}: line {reference.sourceline}: "
            if "//" in location or urlsplit(location).scheme:
                raise InvalidConfig(
                    f"{origin}{location} is not fetched; save it in {FOLDER} and change "
                    "schemaLocation to a relative path"
                )
            target = posixpath.join(posixpath.dirname(path), unquote(location))
            pending.append((posixpath.normpath(target), origin))
    return _compile(main, tuple(texts.items()))


@lru_cache(maxsize=16)
def _compile(main: str, texts: tuple[tuple[str, str], ...]) -> XmlSchema:
    return XmlSchema(main, dict(texts))


def _compile_element(root: Any) -> Any:
    """Compile again after an I/O error, which shows that the resolver was not asked for a file.

    A parse that ends in another thread resets lxml's global loader. An include then fails, and an
    import is skipped with only a warning.
    """
    etree = import_etree()
    for _ in range(_COMPILE_ATTEMPTS_MAX):
        try:
            with _COMPILE_LOCK:
                schema = etree.XMLSchema(root)
        except etree.XMLSchemaParseError as error:
            if not error.error_log.filter_domains(etree.ErrorDomains.IO):
                raise
        else:
            if not schema.error_log.filter_domains(etree.ErrorDomains.IO):
                return schema
    raise InvalidConfig(f"{root.base}: its includes and imports could not be loaded; try again")


def _without_doctype(text: str) -> str:
    """Expand a schema's entities, so that libxml2 does not read its DOCTYPE with other options."""
    if "<!DOCTYPE" not in text:
        return text
    root = parse_xml(text, is_schema=True)
    return "\n" * (int(root.sourceline) - 1) + str(
        import_etree().tostring(root, encoding="unicode")
    )


def _message(error: Any) -> str:
    """Return an error's message. Namespaces are noise, unless the root element has a wrong one."""
    is_root = error.type_name == "SCHEMAV_CVC_ELT_1"
    message: str = error.message if is_root else _NAMESPACE.sub("", error.message)
    return message[:_MESSAGE_LENGTH_MAX]


def _locate(root: Any, path: str | None) -> tuple[str, Any]:
    """Return a path of local names, and its element. libxml2 writes `*` in a default namespace."""
    element, names = None, []
    for segment in (path or "").split("/")[1:]:
        name, _, position = segment.rstrip("]").partition("[")
        siblings = [root] if element is None else list(element.iterchildren("*"))
        matches = [one for one in siblings if name in ("*", _prefixed_name(one))]
        if len(matches) < int(position or 1):
            return path or "", root
        element = matches[int(position or 1) - 1]
        same = [one for one in siblings if one.tag == element.tag]
        index = f"[{same.index(element) + 1}]" if len(same) > 1 else ""
        names.append(f"/{element.tag.rpartition('}')[2]}{index}")
    return "".join(names), root if element is None else element


def _prefixed_name(element: Any) -> str:
    name: str = element.tag.rpartition("}")[2]
    return f"{element.prefix}:{name}" if element.prefix else name
