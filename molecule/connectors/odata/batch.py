"""The `odata.batch` operation, which writes a list of records in one `$batch` request."""

from http import HTTPStatus
from typing import Any, Final, NamedTuple

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.contract import (
    CallContext,
    FailedRecord,
    Receipt,
    Reply,
    Request,
    StepContext,
)
from molecule.component.mappings.empty_fields import for_update
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.component.writes import HIDES_KEYS, UNDECLARED
from molecule.connectors.odata import multipart, urls
from molecule.connectors.odata.client import OData
from molecule.connectors.odata.resource import COMMON_FIELDS, ERRORS, Resource
from molecule.connectors.odata.responses import Response, response_error, write_result
from molecule.connectors.odata.values import ETAG
from molecule.connectors.odata.writes import (
    UPDATE_METHODS,
    encode_entity,
    read_if_updated,
    with_content_type,
)
from molecule.expression.expression import data_error, format_value
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_RECORDS_MAX: Final = 1_000
"""The limit of Dynamics 365."""


class _Write(NamedTuple):
    """The request for one record."""

    position: int
    method: str
    path: str
    entity: dict[str, Any]
    part: bytes


@operation(
    "odata.batch",
    Spec(
        title="Send a batch",
        summary="Create, update or delete the document's list of records in one `$batch` request.",
        fields={
            "entity_set": urls.ENTITY_SET,
            "action": Field.choice("What to do with each record.", ("create", "update", "delete")),
            "key_properties": Field.texts(
                "For `update` and `delete`: the properties of each record that form its key. A "
                "record with an `_etag` is written only if the entity still has that ETag.",
                required=False,
            ),
            "atomic": Field.boolean(
                "Apply all records or none, and fail the step if one is rejected. Otherwise each "
                "rejected record becomes a dead letter, and the others are applied."
            ),
            **COMMON_FIELDS,
        },
        effect=None,
        connection=True,
        errors=(
            f"{ERRORS} limit: more than {_RECORDS_MAX} records. transient.unknown: the batch "
            "response is unreadable."
        ),
        across_failover=(
            "Updates and deletes are resent, like single ones. With `create` "
            "or `atomic`, the batch is resent only if `verify` shows that it had no effect."
        ),
        example=Example(
            config="{type: odata.batch, connection: erp, entity_set: Items, action: create}",
            given=([{"No": 7}],),
            gives=(("create 1 records in Items", {"headers": {}, "records": [{"No": 7}]}),),
        ),
    ),
)
class ODataBatch(Capabilities, standard=True):
    """Returns a list with each record's result, which is null for a rejected record."""

    default_output = "keep"

    def __init__(self, config: Config) -> None:
        self.resource = Resource(config)
        self._action = config.text("action")
        self._key_properties = config.texts("key_properties")
        self._is_atomic = config.boolean("atomic")
        is_create = self._action == "create"
        self.writes = UNDECLARED if is_create else HIDES_KEYS
        self.effect = Effect.ONCE if is_create or self._is_atomic else Effect.IDEMPOTENT
        self.reports_items = is_create and not self._is_atomic
        if is_create == bool(self._key_properties):
            raise InvalidConfig(
                "key_properties: is required for update and delete, and not allowed for create"
            )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Take the records from the document, which is a list or a single record."""
        visible = document.summarized()
        if self._action == "update":
            visible = for_update(visible, None, context.names)
        records = visible.value if isinstance(visible.value, list) else [visible.value]
        if len(records) > _RECORDS_MAX:
            raise StepError(
                f"a batch holds at most {_RECORDS_MAX} records, got {len(records)}; split the list",
                error_class=ErrorClass.LIMIT,
                error_code="records_max",
            )
        verb = f"{self._action} {len(records)} records in"
        return self.resource.prepare(verb, visible, context, records=records)

    async def perform(self, client: OData, request: Request, call: CallContext) -> Reply:
        """Send the valid records, and report the invalid and the rejected ones."""
        records = request.body["records"]
        writes: list[_Write] = []
        errors: dict[int, StepError] = {}
        for position, record in enumerate(records):
            try:
                writes.append(self._write(position, record, client.version, request))
            except StepError as error:
                if self._is_atomic:
                    raise data_error(f"record {position}: {error.message}") from None
                errors[position] = error
        responses = await self._send(client, writes, request, call) if writes else []
        results: list[Any] = [None] * len(records)
        repeated = 0
        for write, response in zip(writes, responses, strict=False):
            if response.is_success:
                types = self.resource.types
                results[write.position] = write_result(response, client.version, types)
            elif call.may_repeat and await self._was_applied(client, write, response, call):
                results[write.position] = {}
                repeated += 1
            else:
                errors[write.position] = response_error(write.method, write.path, response)
        for write in writes[len(responses) :]:
            errors[write.position] = StepError(
                "the service stopped at an earlier record of the batch; redrive this one",
                error_class=ErrorClass.PERMANENT,
                error_code="not_attempted",
            )
        failed = tuple(
            FailedRecord(position, [records[position]], error.error_code, error.message)
            for position, error in sorted(errors.items())
        )
        detail = f"{len(records) - len(failed)} records written, {len(failed)} rejected"
        receipt = Receipt(len(records), len(records) - len(failed), already_written=repeated)
        return Reply((results,), detail, failed_records=failed, receipt=receipt)

    def _write(self, position: int, record: Any, version: int, request: Request) -> _Write:
        if not isinstance(record, dict):
            raise data_error(f"a record must be a map of properties, got {format_value(record)}")
        headers = {"Accept": "application/json"}
        if self._action == "create":
            method, path = "POST", self.resource.path({}, version)
            headers["Prefer"] = "return=representation"
        else:
            if missing := [name for name in self._key_properties if record.get(name) is None]:
                raise data_error(f"the record lacks the key property {missing[0]}")
            method = UPDATE_METHODS[version] if self._action == "update" else "DELETE"
            key = {name: record[name] for name in self._key_properties}
            path = self.resource.path({"key": key}, version)
            headers["If-Match"] = str(record.get(ETAG) or "*")
            if not headers["If-Match"].isprintable():
                raise data_error(f"{ETAG}: must not contain control characters")
        entity = {name: value for name, value in record.items() if name not in self._key_properties}
        content, content_type = b"", "application/json"
        if method != "DELETE":
            content, content_type = encode_entity(entity, self.resource.types, version)
        # Services do not apply the headers of a batch to the requests in it.
        headers |= with_content_type(request.body["headers"], content_type)
        part = multipart.request_part(position + 1, method, path, headers, content)
        return _Write(position, method, path, entity, part)

    async def _send(
        self, client: OData, writes: list[_Write], request: Request, call: CallContext
    ) -> list[Response]:
        """Return the responses in order. There are fewer if the service stopped at an error."""
        parts = [write.part for write in writes]
        groups = [parts] if self._is_atomic else [[part] for part in parts]
        change_sets = list(map(multipart.change_set, groups))
        responses = await send_batch(client, change_sets, request.body["headers"], call)
        rejected = [response for response in responses if not response.is_success]
        if self._is_atomic and rejected:
            client.check("POST", "/$batch", rejected[0])
        check_count(responses, len(writes))
        return responses

    async def _was_applied(
        self, client: OData, write: _Write, response: Response, call: CallContext
    ) -> bool:
        """Return whether a record was rejected only because an earlier attempt had applied it."""
        if self._action == "update" and response.is_stale:
            types = self.resource.types
            return bool(await read_if_updated(client, write.path, write.entity, types, call))
        return self._action == "delete" and response.status == HTTPStatus.NOT_FOUND


async def send_batch(
    client: OData, parts: list[bytes], own_headers: dict[str, str], call: CallContext
) -> list[Response]:
    """Send reads or change sets as one request, and return the responses in order."""
    content_type, content = multipart.join(parts, "batch")
    headers = {**own_headers, "Content-Type": content_type}
    headers["Accept"] = "multipart/mixed"
    if client.version == 4:
        headers["Prefer"] = "odata.continue-on-error"
    batch = await client.request("POST", "/$batch", call, headers=headers, content=content)
    batch_type = batch.headers.get("content-type", "")
    if not batch_type.lower().startswith("multipart/"):
        # Dynamics gives a batch the status of its failed request, and still lists the results.
        client.check("POST", "/$batch", batch)
    try:
        if batch.content is None:
            raise ValueError("it is larger than response_bytes_max")
        return multipart.read_responses(batch_type, batch.content)
    except ValueError as error:
        raise _unreadable(str(error)) from None


def check_count(responses: list[Response], count: int) -> None:
    """Raise `StepError` unless each request has a response, or the service stopped at an error."""
    has_stopped = bool(responses) and not responses[-1].is_success
    if len(responses) > count or (len(responses) < count and not has_stopped):
        raise _unreadable(f"it has {len(responses)} results for {count} records")


def _unreadable(reason: str) -> StepError:
    return StepError(
        f"the batch was sent, but its response cannot be read: {reason}",
        error_class=ErrorClass.TRANSIENT_UNKNOWN,
        error_code="unreadable_response",
    )
