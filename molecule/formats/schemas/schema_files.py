"""Read the named schemas of a repository, each from its file `schemas/NAME.yaml`."""

import posixpath
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, lru_cache
from typing import Any, Final

from molecule.component.conversions import plain_yaml
from molecule.formats.schemas import field_lists, shape_limits
from molecule.formats.schemas.json_schema import Schema
from molecule.formats.schemas.json_schema_writer import to_json_schema
from molecule.formats.schemas.mismatch import Mismatch
from molecule.formats.schemas.sources import (
    BUILT_IN,
    FOLDER,
    SOURCES,
    Loaded,
    content_of,
    text_of,
)
from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import UNKNOWN

NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,99}")


class NamedSchema(Schema):
    """A schema of a repository. `kind` is a key of `SOURCES`, or `fields`."""

    def __init__(self, name: str, loaded: Loaded, kind: str = "fields") -> None:
        self.name, self.kind = name, kind
        self.shape, self.files, self.native = loaded

    @cached_property
    def source(self) -> Any:
        """The schema as a JSON Schema."""
        return self.native.source if isinstance(self.native, Schema) else to_json_schema(self.shape)

    def attempt(self, value: Any) -> tuple[Any, Sequence[Mismatch]]:
        """Return the conformed value, or else the unchanged value and its first mismatches."""
        return (self.native if isinstance(self.native, Schema) else self.conformer).attempt(value)

    def validation_errors(self, value: Any) -> list[str]:
        """Return the reasons why the value cannot be conformed, as `path: reason`."""
        return [str(mismatch) for mismatch in self.attempt(value)[1]]


def path_of(name: str) -> str:
    """Return the repository path of a schema's file."""
    return f"{FOLDER}{name}.yaml"


def names_in(paths: Iterable[str]) -> list[str]:
    """Return the sorted names of the files that may be schemas."""
    stems = {path: path.removeprefix(FOLDER).removesuffix(".yaml") for path in paths}
    return sorted(
        name for path, name in stems.items() if path == path_of(name) and NAME.fullmatch(name)
    )


def load_named(name: str, files: Mapping[str, bytes] | None) -> NamedSchema:
    """Return a repository's schema. Without `files`, its shape is unknown.

    Raises `InvalidConfig`. If the schema's file is invalid, the fact `file` names it.
    """
    if not NAME.fullmatch(name):
        raise InvalidConfig(
            "must be a JSON Schema, written as a map, or the NAME of a file schemas/NAME.yaml"
        )
    if name in BUILT_IN and path_of(name) not in (files or ()):
        return _built_in(name)
    if files is None:
        return NamedSchema(name, Loaded(UNKNOWN, {}))
    path = path_of(name)
    if path not in files:
        known = [*names_in(files), *(each for each in BUILT_IN if each[:3] == name[:3])]
        hint = field_lists.nearest(name, known) if known else "run `molecule schema import`"
        raise InvalidConfig(f"unknown schema {name}: there is no file {path}; {hint}")
    slot = _cache_slot(name, content_of(path, files))
    for schema, contents in slot:
        if all(files.get(file) == content for file, content in contents.items()):
            return schema
    try:
        schema = _read(name, files)
    except InvalidConfig as error:
        line = f"line {error.facts['line']}: " if "line" in error.facts else ""
        raise InvalidConfig(f"{path}: {line}{error.message}", file=path) from None
    except RecursionError:
        raise InvalidConfig(f"{path}: {shape_limits.TOO_DEEP}", file=path) from None
    slot[:] = [(schema, {file: files[file] for file in schema.files})]
    return schema


@lru_cache(maxsize=len(BUILT_IN))
def _built_in(name: str) -> NamedSchema:
    return NamedSchema(name, SOURCES["edi"].load_inline({"extends": name}), "edi")


@lru_cache(maxsize=32)
def _cache_slot(_name: str, _content: bytes) -> list[tuple[NamedSchema, dict[str, bytes]]]:
    """Return the holder of the schema last read from this file, with the files that it needed."""
    return []


def _read(name: str, files: Mapping[str, bytes]) -> NamedSchema:
    text = text_of(path_of(name), files)
    own, data = {path_of(name): text}, plain_yaml.load(text, unique_keys=True)
    if not isinstance(data, dict):
        raise InvalidConfig(f"must be a map with `fields`, or with one of {', '.join(SOURCES)}")
    if str(data.get("schema", name)) != name:
        raise InvalidConfig(f"schema: must be {name}, like the name of the file")
    kind = next((key for key in SOURCES if key in data), None)
    if kind is None:
        field_lists.reject_unknown_keys(data, ("schema", "types", *SOURCES, *field_lists.KEYS))
        return NamedSchema(name, Loaded(field_lists.from_data(data), own))
    source = SOURCES[kind]
    field_lists.reject_unknown_keys(data, ("schema", "description", kind, *source.options))
    if source.is_inline:
        shape, texts, native = source.load_inline(data[kind])
    else:
        path = posixpath.normpath(FOLDER + str(data[kind]).removeprefix(FOLDER))
        content_of(path, files)
        options = {key: str(data[key]) for key in source.options if key in data}
        shape, texts, native = source.load(path, options, files)
    shape_limits.check(shape)
    shape = replace(shape, description=str(data.get("description") or shape.description))
    return NamedSchema(name, Loaded(shape, {**texts, **own}, native), kind)
