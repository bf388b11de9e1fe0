"""The `odata.create`, `odata.update`, `odata.upsert` and `odata.delete` operations."""

from collections.abc import Mapping
from dataclasses import replace
from http import HTTPStatus
from typing import Any, Final, cast

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.conversions.exact_numbers import decimal_of
from molecule.component.mappings.empty_fields import for_update
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import APPENDS
from molecule.connector_base.http import idempotency_keys
from molecule.connector_base.http.responses.error_responses import check_not_web_page
from molecule.connectors.odata import declared_writes, urls
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.resource import (
    COMMON_FIELDS,
    ERRORS,
    ETAG_FIELD,
    KEY_DOC,
    ONCE_FAILOVER,
    Resource,
)
from molecule.connectors.odata.responses import Response, read_result, write_result
from molecule.connectors.odata.values import Types, has_long_number, quote_numbers, to_wire
from molecule.expression.expression import data_error, format_value
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass, WriteKind
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey

UPDATE_METHODS: Final = {2: "MERGE", 4: "PATCH"}
_JSON: Final = "application/json"
_QUOTED_JSON: Final = "application/json;IEEE754Compatible=true"
_BODY: Final = Field.template("Properties to write. Defaults to the document.", required=False)
_MISSING: Final = (HTTPStatus.NOT_FOUND, HTTPStatus.PRECONDITION_FAILED)
"""The statuses with which services reject `If-Match: *` for an entity that does not exist."""


def encode_entity(entity: Any, types: Types, version: int) -> tuple[bytes, str]:
    """Return an entity's JSON and content type. Raises a data error for a wrongly typed value."""
    if not isinstance(entity, dict):
        raise data_error(f"body: must be a map of properties, got {format_value(entity)}")
    wire = to_wire(entity, types, version)
    if not has_long_number(wire):
        return lossless_json.dumps(wire), _JSON
    return lossless_json.dumps(quote_numbers(wire, types)), _QUOTED_JSON if version == 4 else _JSON


async def send_entity(
    client: OData,
    method: str,
    path: str,
    call: CallContext,
    *,
    headers: Mapping[str, str],
    entity: Any,
    types: Types,
) -> Response:
    """Send an entity or the parameters of an action, with every digit of their numbers."""
    content, content_type = encode_entity(entity, types, client.version)
    typed = with_content_type(headers, content_type)
    response = await client.request(method, path, call, headers=typed, content=content)
    if content_type == _JSON or not response.rejects_quoted_numbers:
        return response
    # Microsoft's services refuse a mix of quoted and bare decimals, and read bare ones exactly.
    content = lossless_json.dumps(to_wire(entity, types, client.version))
    call = replace(call, effect_key=EffectKey(f"{call.effect_key}.bare"))
    headers = idempotency_keys.with_suffix(headers, ".bare")
    return await client.request(method, path, call, headers=headers, content=content)


def with_content_type(headers: Mapping[str, str], content_type: str) -> dict[str, str]:
    """Add a content type from `encode_entity`, or only its parameter if the step has its own."""
    name = next((name for name in headers if name.lower() == "content-type"), "Content-Type")
    own = headers.get(name, _JSON)
    parameter = "" if "ieee754compatible" in own.lower() else content_type.removeprefix(_JSON)
    return {**headers, name: own + parameter}


class _EntityWrite:
    """The base of the operations that send an entity's properties."""

    default_output = "keep"
    _verb: str

    def __init__(self, config: Config) -> None:
        self.resource = Resource(config)
        self._body = config.optional_template("body")
        self.writes = APPENDS
        if self._verb != "create":
            self.writes = declared_writes.of_entity(WriteKind.OVERWRITE, self.resource, config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate the key and the properties."""
        visible = document.summarized()
        if self._verb != "create":
            visible = for_update(visible, self._body, context.names)
        entity = self._body.value(visible, context.names) if self._body else visible.value
        encode_entity(entity, self.resource.types, 4)  # Rejects values of the wrong type.
        return self.resource.prepare(self._verb, visible, context, entity=entity)

    def _types_of(self, body: Mapping[str, Any]) -> Types:
        """Return the declared types, and `Decimal` for the paths that a profile's step adds."""
        if "decimals" not in body:
            return self.resource.types
        declared = cast("Mapping[str, str]", self.resource.types)  # A profile lists its types.
        return {**dict.fromkeys(body["decimals"], "Decimal"), **declared}

    async def _post(self, client: OData, body: Mapping[str, Any], call: CallContext) -> Reply:
        path = self.resource.path({}, client.version)
        headers = {"Prefer": "return=representation", **body["headers"]}
        response = await send_entity(
            client,
            "POST",
            path,
            call,
            headers=headers,
            entity=body["entity"],
            types=self._types_of(body),
        )
        return write_reply(client, "POST", path, response, self.resource.types)

    async def _patch(
        self, client: OData, body: Mapping[str, Any], call: CallContext
    ) -> tuple[str, str, Response]:
        method, path = UPDATE_METHODS[client.version], self.resource.path(body, client.version)
        # Without `If-Match`, Dynamics would create a missing entity and SAP would respond with 428.
        headers = {"If-Match": "*", **body["headers"]}
        response = await send_entity(
            client,
            method,
            path,
            call,
            headers=headers,
            entity=body["entity"],
            types=self._types_of(body),
        )
        return method, path, response


@operation(
    "odata.create",
    Spec(
        title="Create an entity",
        summary="Create an entity, with any related entities nested in it (a deep insert).",
        fields={"entity_set": urls.ENTITY_SET, "body": _BODY, **COMMON_FIELDS},
        effect=None,
        connection=True,
        errors=ERRORS,
        across_failover=ONCE_FAILOVER,
        example=Example(
            config="{type: odata.create, connection: erp, entity_set: accounts}",
            given=({"name": "Acme"},),
            gives=(("create accounts", {"headers": {}, "entity": {"name": "Acme"}}),),
        ),
    ),
)
class ODataCreate(_EntityWrite, Capabilities, standard=True):
    """Creates an entity and returns it."""

    effect = Effect.ONCE
    _verb = "create"

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Post the entity."""
        return await self._post(client, request.body, call)


@operation(
    "odata.update",
    Spec(
        title="Update an entity",
        summary="Change the given properties of an existing entity.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "key": Field.template(KEY_DOC),
            "body": _BODY,
            "etag": ETAG_FIELD,
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        errors=f"{ERRORS} permanent: `http_412` if the entity no longer has `etag`.",
        across_failover=(
            "The request is resent. If it then fails on `etag`, the step reads the entity, and "
            "succeeds if the entity already has the new values."
        ),
        example=Example(
            config="{type: odata.update, connection: erp, entity_set: Items, key: 7}",
            given=({"Stock": 3},),
            gives=(("update Items(7)", {"headers": {}, "key": 7, "entity": {"Stock": 3}}),),
        ),
    ),
)
class ODataUpdate(_EntityWrite, Capabilities, standard=True):
    """Updates an entity with PATCH, or MERGE in OData v2."""

    effect = Effect.IDEMPOTENT
    _verb = "update"

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Send the properties, and recognize an earlier attempt that changed the ETag."""
        method, path, response = await self._patch(client, request.body, call)
        if response.is_stale and call.may_repeat:
            entity, types = request.body["entity"], self._types_of(request.body)
            if current := await read_if_updated(client, path, entity, types, call):
                return Reply((current,), f"{method} {path}: already updated")
        return write_reply(client, method, path, response, self.resource.types)


@operation(
    "odata.upsert",
    Spec(
        title="Create or update an entity",
        summary="Update an entity, or create it with this key if it does not exist.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "key": Field.template(
                "Map of key properties, or those of an alternate key, to values. The service must "
                "let clients choose these values."
            ),
            "body": _BODY,
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        errors=f"{ERRORS} permanent: `key_not_kept` if the service assigned another key.",
        across_failover="The step runs again, and updates the entity if it was already created.",
        example=Example(
            config="{type: odata.upsert, connection: erp, entity_set: Items, key: {No: 7}}",
            given=({"Stock": 3},),
            gives=(
                ("upsert Items(No=7)", {"headers": {}, "key": {"No": 7}, "entity": {"Stock": 3}}),
            ),
        ),
    ),
)
class ODataUpsert(_EntityWrite, Capabilities, standard=True):
    """Updates and then creates, because few services implement OData's own upsert."""

    effect = Effect.IDEMPOTENT
    _verb = "upsert"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate the key, which must name its properties, and the other properties."""
        request = super().prepare(document, context)
        if not isinstance(request.body["key"], dict):
            raise data_error("key: must be a map of key properties to values", field="key")
        return request

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Update the entity, and create it if it is missing."""
        body = request.body
        method, path, response = await self._patch(client, body, call)
        if response.status not in _MISSING:
            return write_reply(client, method, path, response, self.resource.types)
        # A gateway may repeat its response to an `Idempotency-Key` that it has seen.
        create = replace(call, effect_key=EffectKey(f"{call.effect_key}.create"))
        headers = idempotency_keys.with_suffix(body["headers"], ".create")
        entity = body["entity"] | body["key"]
        reply = await self._post(client, {**body, "entity": entity, "headers": headers}, create)
        assigned = {name: reply.values[0].get(name, value) for name, value in body["key"].items()}
        if assigned != body["key"]:
            # The service may only have normalized the key, for example with leading zeros.
            check = await client.request("GET", path, call)
            if check.status == HTTPStatus.NOT_FOUND:
                raise StepError(
                    f"{request.target}: the service created the entity with its own key "
                    f"{format_value(assigned)}, so another upsert would create a duplicate; use "
                    "odata.create with `verify` instead",
                    error_class=ErrorClass.PERMANENT,
                    error_code="key_not_kept",
                )
        return reply


@operation(
    "odata.delete",
    Spec(
        title="Delete an entity",
        summary="Delete an entity.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "key": Field.template(KEY_DOC),
            "etag": ETAG_FIELD,
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        errors=f"{ERRORS} permanent: `http_412` if the entity no longer has `etag`.",
        across_failover="The request is resent, and a 404 then counts as success.",
        example=Example(
            config="{type: odata.delete, connection: erp, entity_set: Items, key: '${id}'}",
            given=({"id": 7},),
            gives=(("delete Items(7)", {"headers": {}, "key": 7}),),
        ),
    ),
)
class ODataDelete(Capabilities, standard=True):
    """Deletes an entity."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self.resource = Resource(config)
        self.writes = declared_writes.of_entity(WriteKind.DELETE, self.resource, config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate the key and the ETag."""
        return self.resource.prepare("delete", document, context)

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Delete the entity, unless an earlier attempt has done so."""
        path = self.resource.path(request.body, client.version)
        headers = {"If-Match": "*", **request.body["headers"]}
        response = await client.request("DELETE", path, call, headers=headers)
        if response.status == HTTPStatus.NOT_FOUND and call.may_repeat:
            return Reply(({},), f"DELETE {path}: already deleted")
        return write_reply(client, "DELETE", path, response, self.resource.types)


def write_reply(client: OData, method: str, path: str, response: Response, types: Types) -> Reply:
    """Return the reply to a write, or raise its error."""
    client.check(method, path, response)
    check_not_web_page(f"{method} {path}", response.status, response.content or b"")
    result = write_result(response, client.version, types)
    return Reply((result,), f"{method} {path} -> {response.status}")


async def read_if_updated(
    client: OData, path: str, entity: Any, types: Types, call: CallContext
) -> Any:
    """Return the entity at `path` if it has all the values of `entity`, and otherwise None."""
    response = await client.request("GET", path, call)
    if response.status == HTTPStatus.NOT_FOUND:
        return None
    client.check("GET", path, response)
    current = read_result(response.lenient_body(), response.headers, client.version, types)
    return current if _has_values(to_wire(current, types, 4), to_wire(entity, types, 4)) else None


def _has_values(current: Any, wanted: Any) -> bool:
    if isinstance(current, dict) and isinstance(wanted, dict):
        return all(_has_values(current.get(name), value) for name, value in wanted.items())
    if isinstance(current, str) and isinstance(wanted, str):
        return current == wanted
    number = decimal_of(wanted)
    return bool(current == wanted) or (number is not None and number == decimal_of(current))
