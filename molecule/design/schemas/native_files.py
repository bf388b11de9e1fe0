"""Import a native schema file by copying it, with its includes, to `schemas/NAME/`."""

import posixpath
from collections.abc import Mapping

from molecule.design.schemas.inputs import ImportRequest, Translation
from molecule.formats.codecs.protobuf import compiler
from molecule.formats.schemas.sources import FOLDER, SOURCES
from molecule.formats.xml.documents import parse_xml
from molecule.formats.xml.names import import_etree


def translate(kind: str, request: ImportRequest) -> Translation:
    """Return copies of the files that the loader of this kind reads."""
    source, main = SOURCES[kind], request.paths[0]
    options = dict.fromkeys(source.options[:1], request.select) if request.select else {}
    texts = source.load(main, options, request.files).files
    common = posixpath.commonpath([posixpath.dirname(path) for path in texts])
    # A Protobuf import names folders, which the copy must keep.
    while kind == "protobuf" and "/" in common and _is_imported_from_above(common, texts):
        common = posixpath.dirname(common)
    moved = {path: request.name + path.removeprefix(common) for path in texts}
    copies = {FOLDER + moved[path]: text for path, text in texts.items()}
    return Translation({kind: moved[main], **options}, copies)


def _is_imported_from_above(folder: str, texts: Mapping[str, str]) -> bool:
    names = {name for text in texts.values() for name in compiler.imports_of(text)}
    return any(
        path.endswith(f"/{name}") and not path.removeprefix(folder).endswith(f"/{name}")
        for path in texts
        for name in names
    )


def without_documentation(files: Mapping[str, str]) -> dict[str, str]:
    """Remove the annotations and comments of XSD files, which are most of a large standard."""
    result = dict(files)
    for path in (path for path in files if path.lower().endswith(".xsd")):
        etree, root = import_etree(), parse_xml(files[path], is_schema=True)
        etree.strip_elements(root, "{http://www.w3.org/2001/XMLSchema}annotation", etree.Comment)
        etree.indent(root, space="")
        result[path] = etree.tostring(root.getroottree(), encoding="unicode")
    return result
