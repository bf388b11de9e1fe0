"""Write the key or the value of a message, with a schema ID if it uses the registry."""

import asyncio
from typing import Any, Final

from molecule.connector_base.support.body_writer import BodyWriter
from molecule.connector_base.support.target_errors import refused
from molecule.connectors.kafka.registry.client import NotRegistered, RegistryClient, in_context_of
from molecule.connectors.kafka.registry.framing import write_prefix
from molecule.formats.binary.layout import BINARY_FORMATS, codec_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig
from molecule.model.types.field_types import FieldTypes

MODES: Final = ("auto", "register", "lookup", "latest", "none")
REGISTRY_FORMATS: Final = (*BINARY_FORMATS, "json")


class Serializer:
    """Encodes in `prepare` if the step's own schema decides the bytes, and else in `finish`."""

    def __init__(self, writer: BodyWriter, mode: str) -> None:
        self._writer = writer
        self._needs_registry = mode != "auto"
        formats = REGISTRY_FORMATS if self._needs_registry else BINARY_FORMATS
        if mode == "none" or writer.format not in formats:
            mode = "none"
        elif writer.schema is None:
            mode = "latest"
        self._mode = mode
        self.uses_registry = mode != "none"
        if mode != "latest":
            writer.check_schema()

    def prepare(self, value: Any, types: FieldTypes) -> Any:
        """Return the argument of `finish`, for the request. Raises `StepError` (data)."""
        if self._mode == "latest":
            return {"value": value, "types": dict(types)}
        return self._writer.write(value, types)

    async def finish(self, prepared: Any, registry: RegistryClient | None, subject: str) -> Any:
        """Return the bytes to publish, or None for None. Raises `StepError`."""
        if prepared is None or not self.uses_registry:
            return prepared
        if registry is None:
            return self._without_registry(prepared)
        try:
            if (schema := self._writer.schema) is None or self._mode == "latest":
                return await self._with_latest(prepared["value"], registry, subject)
            # The step's schema may lack the tags, and would become the subject's newest version.
            await registry.check_unencrypted(subject, self._writer.format)
            return await self._with_own(prepared, schema, registry, subject)
        except NotRegistered as error:
            fix = "register the schema, or name it in the step and set `registry: register`"
            raise refused(f"{error}; {fix}", "schema_registry") from None
        except InvalidConfig as error:
            message = f"the schema of the subject {subject} cannot be used: {error.message}"
            raise refused(message, "schema_registry") from None

    def _without_registry(self, prepared: Any) -> Any:
        is_encoded = isinstance(prepared, bytes)
        if self._needs_registry or not (is_encoded or self._writer.format == "avro"):
            raise refused(
                "the connection has no schema registry; set its registry_url, or give the step "
                "a `schema` and `registry: none`",
                "schema_registry",
            )
        return prepared if is_encoded else self._writer.write(prepared["value"], prepared["types"])

    async def _with_latest(self, value: Any, registry: RegistryClient, subject: str) -> bytes:
        from molecule.connectors.kafka.registry._compiling import encoder

        id_, registered = await registry.latest(subject, self._writer.format)
        registered.check_format(self._writer.format)

        def write() -> bytes:
            encode, indexes = encoder(registered, self._writer.schema)
            return write_prefix(id_, indexes) + bytes(encode(value))

        return await asyncio.to_thread(write)

    async def _with_own(
        self, content: bytes, schema: Schema, registry: RegistryClient, subject: str
    ) -> bytes:
        from molecule.connectors.kafka.registry._compiling import sources

        format_, versions = self._writer.format, dict[str, int]()
        root = sources(format_, schema)
        for name, source in (*root.dependencies, (subject, root)):
            body: dict[str, Any] = {"schema": source.text}
            if format_ != "avro":  # Registries that know only Avro refuse these fields.
                body["schemaType"] = format_.upper()
                body["references"] = [
                    {"name": path, "subject": path, "version": versions[path]}
                    for path in source.imports
                ]
            id_, versions[name] = await registry.find(
                in_context_of(subject, name), body, may_register=self._mode != "lookup"
            )
        if root.is_bytes:
            content = codec_of(format_, schema).parse(content)
        return write_prefix(id_, root.indexes) + content
