"""Find the decoder for the key or the value of each message of a batch."""

import asyncio

from molecule.connectors.kafka.registry.client import NotRegistered, RegistryClient
from molecule.connectors.kafka.registry.framing import SchemaId, has_prefix, read_prefix
from molecule.formats.binary.layout import BINARY_FORMATS
from molecule.formats.codecs.codec import Decode
from molecule.formats.codecs.errors import Undecodable
from molecule.formats.schemas.json_schema import Schema
from molecule.model.errors import InvalidConfig


class Deserializer:
    """Use one for each batch, because it also remembers the IDs that the registry lacks."""

    def __init__(
        self, registry: RegistryClient | None, format_: str, reader: Schema | None
    ) -> None:
        self._registry, self._format, self._reader = registry, format_, reader
        self._decoders: dict[tuple[SchemaId, str], Decode | str] = {}

    async def resolve(
        self, content: bytes, header: bytes | None, subject: str
    ) -> tuple[SchemaId | None, int, Decode | None]:
        """Return the schema ID, the size of its prefix and the decoder, as far as there are any.

        `header` holds the ID instead of a prefix. Raises `Undecodable` if the message is wrong, and
        `StepError` if the registry cannot be asked.
        """
        is_framed_json = self._format == "json" and has_prefix(header or content)
        if self._registry is None or not (is_framed_json or self._format in BINARY_FORMATS):
            return None, 0, None
        schema_id, size = read_prefix(header or content, self._format)
        key = (schema_id, subject)
        if not is_framed_json and key not in self._decoders:
            self._decoders[key] = await self._load(self._registry, *key)
        if isinstance(decode := self._decoders.get(key), str):
            raise Undecodable(decode)
        return schema_id, 0 if header else size, decode

    async def _load(
        self, registry: RegistryClient, schema_id: SchemaId, subject: str
    ) -> Decode | str:
        from molecule.connectors.kafka.registry._compiling import decoder

        try:
            registered = await registry.by_id(schema_id.id, subject, self._format)
            registered.check_format(self._format)
            return await asyncio.to_thread(decoder, registered, schema_id.indexes, self._reader)
        except (NotRegistered, Undecodable) as error:
            return str(error)
        except InvalidConfig as error:
            return f"the schema with the ID {schema_id.id} cannot be used: {error.message}"
