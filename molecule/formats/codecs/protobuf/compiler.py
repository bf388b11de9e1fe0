"""Compile `.proto` files with protoc, which runs in a child process.

Invariant: protoc sees only the given files and the standard imports.
"""

import importlib
import importlib.util
import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool

from molecule.formats.codecs.errors import missing_extra
from molecule.model.errors import InvalidConfig
from molecule.support import protoc

Source = str | bytes
"""The text of a `.proto` file, or its serialized `FileDescriptorProto`."""
FILES_MAX: Final = 200
_BYTES_MAX: Final = 4 * 1024 * 1024
_PATH: Final = re.compile(r"\w[\w.+-]{0,200}(/\w[\w.+-]{0,200}){0,15}")
_STANDARD: Final = re.compile(r"google/(protobuf|type|api|rpc)/\w+\.proto")
_TOKEN: Final = re.compile(
    r"""//[^\n]*|/\*(?s:.*?)(?:\*/|\Z)|\bimport\s*+(?:public|weak|option)?\s*["']([^"'\n]+)["']"""
    r"""|"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?"""
)
_CONFLUENT: Final = {
    "confluent/type/decimal.proto": """
        syntax = "proto3";
        package confluent.type;
        message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }
    """,
    "confluent/type/variant.proto": """
        syntax = "proto3";
        package confluent.type;
        message Variant { bytes metadata = 1; bytes value = 2; }
    """,
    "confluent/meta.proto": """
        syntax = "proto3";
        package confluent;
        import "google/protobuf/descriptor.proto";
        message Meta {
            string doc = 1; map<string, string> params = 2; repeated string tags = 3;
            repeated Rule rules = 4;
        }
        message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }
        extend google.protobuf.FileOptions { Meta file_meta = 1088; }
        extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
        extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
        extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
        extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }
    """,
}
"""The declarations that a registry's schemas may import without a reference."""


def is_standard(path: str) -> bool:
    """Return whether an import needs no file of the user's."""
    return path in _CONFLUENT or _STANDARD.fullmatch(path) is not None


def check_path(path: str) -> None:
    """Raise `InvalidConfig` for an import path that could leave its folder."""
    if not _PATH.fullmatch(path):
        raise InvalidConfig(f"{path[:200]} must be a plain relative path, such as a/b.proto")


def imports_of(source: Source) -> Sequence[str]:
    """Return the paths that a file imports."""
    if isinstance(source, bytes):
        return FileDescriptorProto.FromString(source).dependency
    return [path for path in _TOKEN.findall(source) if path]


def compile_file(root: str, sources: Mapping[str, Source]) -> FileDescriptor:
    """Compile `root`, given it and its imports by path.

    Raises `InvalidConfig` for a mistake in them, and `StepError` if protoc cannot run.
    """
    if len(sources) > FILES_MAX or sum(map(len, sources.values())) > _BYTES_MAX:
        raise InvalidConfig(
            f"the Protobuf schema has more than {FILES_MAX} files or {_BYTES_MAX:,} bytes"
        )
    return _compile(root, tuple(sources.items()))


@lru_cache(maxsize=64)
def _compile(root: str, sources: tuple[tuple[str, Source], ...]) -> FileDescriptor:
    ordered = _in_import_order(root, dict(sources))
    texts = {path: source for path, source in ordered.items() if isinstance(source, str)}
    compiled = FileDescriptorSet()
    for path, source in ordered.items():
        if isinstance(source, bytes):
            compiled.file.append(FileDescriptorProto.FromString(source))
            compiled.file[-1].name = path
    files = {file.name: file for file in compiled.file}
    if texts:
        files |= {file.name: file for file in _run_protoc(texts, compiled).file}
    pool = DescriptorPool()
    try:
        for path in ordered:
            pool.AddSerializedFile(files[path].SerializeToString())
    except TypeError as error:
        raise InvalidConfig(f"the Protobuf schema is invalid: {error}") from None
    descriptor: FileDescriptor = pool.FindFileByName(root)
    return descriptor


def _in_import_order(root: str, sources: Mapping[str, Source]) -> dict[str, Source]:
    ordered: dict[str, Source] = {}

    def visit(path: str, importers: tuple[str, ...]) -> None:
        if path in importers:
            raise InvalidConfig(f"{path} imports itself, through {importers[-1]}")
        check_path(path)
        if path not in ordered:
            source = sources[path] if path in sources else _standard_source(path)
            for imported in imports_of(source):
                visit(imported, (*importers, path))
            ordered[path] = source

    visit(root, ())
    return ordered


def _standard_source(path: str) -> Source:
    if path in _CONFLUENT:
        return _CONFLUENT[path]
    if is_standard(path):
        module = path.removesuffix(".proto").replace("/", ".") + "_pb2"
        try:
            return bytes(importlib.import_module(module).DESCRIPTOR.serialized_pb)
        except ImportError as error:
            if error.name != module:
                raise missing_extra("protobuf") from None
    raise InvalidConfig(f"the imported file {path} is missing")


def _run_protoc(texts: Mapping[str, str], compiled: FileDescriptorSet) -> FileDescriptorSet:
    if importlib.util.find_spec("grpc_tools") is None:
        raise missing_extra("protobuf")
    return FileDescriptorSet.FromString(protoc.run(texts, compiled.SerializeToString()))
