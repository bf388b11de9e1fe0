"""Turn another description of a structure into the files of a named schema.

Invariant: an import reads only the request's files, and its result loads.
"""

import posixpath
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from molecule.connectors.openapi.documents import decode
from molecule.definition.imported import file_writer
from molecule.design.schemas import boomi_profiles, json_schemas, native_files, pyx12_maps, samples
from molecule.design.schemas.inputs import ImportRequest, Translation, choose
from molecule.formats.compression.zip_archives import zip_members
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas import field_lists, schema_files, shape_limits
from molecule.formats.schemas.schema_files import NamedSchema
from molecule.formats.schemas.sources import FOLDER
from molecule.model.errors import InvalidConfig, StepError

BYTES_MAX: Final = 64 * 2**20
"""The size of one input file, and of all the files in the archives."""


@dataclass(frozen=True, slots=True)
class Importer:
    """A translation, and the patterns of the file names or contents that it applies to."""

    translate: Callable[[ImportRequest], Translation]
    name: str = ""
    content: str = ""
    has_main_file: bool = True


IMPORTERS: Final = {
    "xsd": Importer(partial(native_files.translate, "xsd"), r"\.xsd$"),
    "avro": Importer(
        partial(native_files.translate, "avro"),
        r"\.avsc$",
        r'(?s)\A(?=.{0,500}"type"\s*:\s*"record")(?=.*"fields"\s*:\s*\[)',
    ),
    "protobuf": Importer(partial(native_files.translate, "protobuf"), r"\.proto$"),
    "pyx12": Importer(pyx12_maps.translate, "", r"(?s)<transaction\b.{0,2000}<(loop|segment) xid="),
    "boomi": Importer(boomi_profiles.translate, "", r"""type=["']profile\.""", has_main_file=False),
    "openapi": Importer(json_schemas.translate, "", r"""(?m)(^|")(openapi|swagger)"? ?:\W+[23]"""),
    "json_schema": Importer(
        json_schemas.translate,
        r"schema\.json$|\.ya?ml$",
        r'(?s)"\$schema"\s*:\s*"https?://json-schema|"\$defs"\s*:'
        r'|\A(?=.*("type"\s*:\s*"object"|"required"\s*:\s*\[))(?=.*"properties"\s*:\s*\{)',
    ),
    "samples": Importer(samples.translate, ".", has_main_file=False),
}
"""The importers by kind. Detection takes the first that matches any file."""


@dataclass(frozen=True, slots=True)
class Imported:
    """An imported schema, whose `files` are those to write."""

    kind: str
    schema: NamedSchema
    notes: Sequence[str]
    single: Sequence[str]


def import_files(request: ImportRequest, kind: str = "", main: str = "") -> Imported:
    """Import a schema. Raises `InvalidConfig`, with `choices` if the user has to choose."""
    _check_name(request.name)
    if kind and kind not in IMPORTERS:
        raise InvalidConfig(f"unknown kind {kind}; {field_lists.nearest(kind, IMPORTERS)}")
    try:
        request = _unpacked(request)
        # These texts only select the importer, which decodes its files as they declare.
        texts = {path: decode(request.files[path], "replace") for path in request.paths}
        if not any(text.strip() for text in texts.values()):
            raise InvalidConfig("there is nothing to import, because the files are empty")
        kind = kind or next(key for key, one in IMPORTERS.items() if _matching(one, texts))
        importer = IMPORTERS[kind]
        if importer.has_main_file:
            first = _main_file(_matching(importer, texts) or texts, main)
            request = replace(request, paths=sorted(request.paths, key=first.__ne__))
        return complete(request.name, kind, importer.translate(request))
    except (UnreadableInput, StepError) as error:  # A `StepError` names an extra to install.
        raise InvalidConfig(str(error)) from None
    except RecursionError:
        raise InvalidConfig(shape_limits.TOO_DEEP) from None


def complete(name: str, kind: str, translation: Translation) -> Imported:
    """Add the schema file to a translation, and load the result. Raises `InvalidConfig`."""
    _check_name(name)
    text = file_writer.to_yaml({"schema": name, **translation.settings})
    texts = {**translation.files, schema_files.path_of(name): text}
    schema = schema_files.load_named(name, {path: one.encode() for path, one in texts.items()})
    return Imported(kind, schema, translation.notes, translation.single)


def _check_name(name: str) -> None:
    if not schema_files.NAME.fullmatch(name):
        raise InvalidConfig(
            f"{name!r} cannot name a schema; use letters, digits, hyphens, underscores and dots"
        )


def _matching(importer: Importer, texts: Mapping[str, str]) -> dict[str, str]:
    return {
        path: text
        for path, text in texts.items()
        if (importer.name and re.search(importer.name, path.lower()))
        or (importer.content and re.search(importer.content, text))
    }


def _main_file(texts: Mapping[str, str], chosen: str) -> str:
    """Return the chosen file, or else the only one that no other file mentions."""
    if chosen:
        candidates = [path for path in texts if path.endswith(f"/{chosen}")]
        if len(candidates) == 1:
            return candidates[0]
    else:
        mentioned = {
            name
            for path, text in texts.items()
            for name in re.findall(r"[\w.-]+", text if len(texts) > 1 else "")
            if "." in name and name != posixpath.basename(path)
        }
        candidates = [path for path in texts if posixpath.basename(path) not in mentioned]
    names = [path.removeprefix(FOLDER) for path in sorted(candidates or texts)]
    return FOLDER + choose("main", chosen, names, "main file")


def _unpacked(request: ImportRequest) -> ImportRequest:
    archives = [path for path in request.paths if path.lower().endswith(".zip")]
    if not archives:
        return request
    files = {path: request.files[path] for path in request.paths if path not in archives}
    size = 0
    for archive in archives:
        for name, chunks in zip_members(iter([request.files[archive]]), "*"):
            content = bytearray()
            for chunk in chunks:
                content += chunk
                if (size := size + len(chunk)) > BYTES_MAX:
                    raise InvalidConfig(
                        f"the archive holds more than {BYTES_MAX // 2**20} MiB; unpack it, and "
                        "import only the files that you need"
                    )
            inside = posixpath.normpath("/" + name.replace("\\", "/")).lstrip("/")
            files[FOLDER + inside] = bytes(content)
    return replace(request, paths=list(files), files=files)
