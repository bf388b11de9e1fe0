"""Declare which entity an OData update, upsert or delete writes."""

import zlib
from typing import Any

from molecule.component.config import Config
from molecule.component.contract import Request
from molecule.component.writes import Writes, WrittenRecord
from molecule.connectors.odata.resource import Resource
from molecule.model.effect import WriteKind


def of_entity(kind: WriteKind, resource: Resource, config: Config) -> Writes:
    """Return the declaration of a step with the field `key`."""
    key, headers = config.optional_template("key"), config.template("headers")
    names = " ".join(sorted(key.shape)) if key and isinstance(key.shape, dict) else "key"
    # A header may choose the company or the language, and thereby another record.
    scope = ""
    if headers.fixed and headers.shape:
        scope = f" (headers {zlib.crc32(repr(headers.shape).encode()):08x})"

    def records(request: Request) -> list[WrittenRecord]:
        body = request.body
        name, entity = resource.path(body, 4)[1:] + scope, body.get("entity")
        is_plain = headers.fixed and not any(
            header.lower().startswith("if-") and (header.lower(), value) != ("if-match", "*")
            for header, value in body["headers"].items()
        )
        if is_plain and kind is WriteKind.DELETE:
            return [WrittenRecord(name, (), (None,))]
        # Services merge nested values in different ways.
        if is_plain and entity and not any(isinstance(x, dict | list) for x in entity.values()):
            return [WrittenRecord(name, tuple(entity), tuple(entity.values()))]
        return [WrittenRecord(name, None, (entity,))]

    return Writes(
        kind,
        (resource.entity_set,),
        records,
        key_sources=(key,),
        is_partial=True,
        without_fields=_without_fields,
        key_kind=names + scope,
    )


def _without_fields(body: dict[str, Any], names: frozenset[str]) -> dict[str, Any]:
    return body | {"entity": {name: x for name, x in body["entity"].items() if name not in names}}
