"""Read and write one record of a profile, with the requests that a sync side would send."""

import asyncio
import contextlib
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext, NormalizesRequests, Reply, Request, StepContext
from molecule.component.data_flow import READS_ONE
from molecule.component.imported_api import ApiOperation, Declared
from molecule.component.mappings.empty_fields import for_update
from molecule.component.sync.readers import leaves
from molecule.component.sync.sides import (
    PartlyWritten,
    Stale,
    SyncRecord,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.component.writes import APPENDS, Writes, WrittenRecord
from molecule.connector_base.http.connector import Http
from molecule.connector_base.http.messages import without_entries
from molecule.connector_base.http.profile_records import (
    RecordFields,
    StepInputs,
    counted,
    selected_fields,
)
from molecule.connector_base.http.stored_values import UNCHECKED, StoredValues, is_checked
from molecule.connectors.http.profiles.requests import step_config, with_key
from molecule.connectors.http.profiles.step_call import StepCall
from molecule.connectors.http.request import HttpRequest
from molecule.connectors.http.sync.description import Description
from molecule.connectors.http.sync.endpoint import GONE, Endpoint, Message, encoded
from molecule.connectors.http.sync.locked_records import unverified_lock, write_endpoint
from molecule.connectors.http.sync.records import is_id, value_at, with_values
from molecule.connectors.http.sync.settings import words_read
from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.model import effect
from molecule.model.document import Document, Stored
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.sync.links import WriteKind

_READ_BACK_SHARE: Final = 0.8
"""The share of a call's time after which it gives up reading back, so that the write succeeds."""


class _KeyedClient:
    """A client that adds the effect key to each request."""

    def __init__(self, client: Http, location: Mapping[str, str]) -> None:
        self._client, self._location = client, location

    def __getattr__(self, name: str) -> Any:
        return getattr(self._client, name)

    async def send(self, body: Mapping[str, Any], call: CallContext) -> Any:
        return await self._client.send(with_key(body, self._location, call), call)


class _RecordStep(HttpRequest, NormalizesRequests):
    """The base of the steps for one record. A request also holds the step's inputs."""

    path_settings = None

    def __init__(
        self, operation: ApiOperation, declared: Declared, config: Config, endpoint: Endpoint
    ) -> None:
        super().__init__(step_config(HttpRequest, endpoint.config, in_verify=config.in_verify))
        self._side = declared.settings
        self._inputs, self._fields = StepInputs(operation, config, declared), RecordFields(declared)
        self.effect, self.data_flow = operation.effect, READS_ONE

    def _evaluated(self, document: Document, names: Names) -> dict[str, Any]:
        inputs = self._inputs.of(document, names)
        if "record_id" in inputs and not is_id(inputs["record_id"]):
            problem = f"must be a string or an integer, got {format_value(inputs['record_id'])}"
            raise data_error(f"record_id: {problem}", field="record_id")
        return inputs

    @staticmethod
    def _request(message: Message, inputs: Mapping[str, Any], names: Names) -> Request:
        sent = {name: one for name, one in encoded(message).items() if name != "value"}
        body = {**sent, "inputs": inputs, "now_ms": names.now_ms}
        return Request(f"{sent['method']} {sent['path']}", body)

    def normalize_request(self, request: Request) -> Request:
        """Leave out the entries that are not sent."""
        return without_entries(request, "now_ms", "inputs")

    async def _read(
        self, get: Endpoint, client: Http, request: Request, call: CallContext
    ) -> SyncRecord | None:
        inputs = request.body["inputs"]
        side = StepCall(self._side, Names(now_ms=request.body["now_ms"]), client, call).as_side
        records, _ = await get.with_inputs(_scope(inputs)).read(side, [inputs["record_id"]])
        return records.get(str(inputs["record_id"]))


class RecordGet(_RecordStep, standard=True):
    """Reads one record. Inside `verify`, it outputs `{count, value}`."""

    def __init__(self, operation: ApiOperation, declared: Declared, config: Config) -> None:
        self._get = Endpoint(declared.settings, "get")
        super().__init__(operation, declared, config, self._get)
        self._is_optional = "optional" not in operation.inputs and config.boolean("optional")
        self._description = Description.of(declared.settings)
        self.default_output = "replace"

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request."""
        inputs = self._evaluated(document, context.names)
        ids = {"id": inputs["record_id"], "ids": [inputs["record_id"]]}
        message = self._get.message(_scope(inputs) | ids, context.names)
        return self._request(message, inputs, context.names)

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Return the record without its envelope."""
        record = await self._read(self._get, client, request, call)
        detail = f"{request.target}: {'found' if record else 'not found'}"
        selected = selected_fields(request.body["inputs"]["params"].items())
        reply = Reply((record.values,) if record else (), detail)
        fields = self._fields
        if record and self._description:
            side = StepCall(self._side, Names(now_ms=request.body["now_ms"]), client, call).as_side
            description = self._description.with_inputs(_scope(request.body["inputs"]))
            fields = fields.with_described(await description.only(side, record.values))
        reply = fields.read_all(reply, selected=selected)
        if self._in_verify:
            return counted(reply)
        if not (record or self._is_optional):
            raise _not_found(request, "; set `optional: true` to output null instead")
        return reply if record else Reply((None,), detail)


class RecordWrite(_RecordStep, standard=True):
    """Creates, updates or deletes one record."""

    def __init__(self, operation: ApiOperation, declared: Declared, config: Config) -> None:
        side, self._kind = declared.settings, WriteKind(operation.binding["action"])
        has_get = declared.has_get and (side.has("item") or side.has("get"))
        self._get = Endpoint(side, "get") if has_get else None
        self._write = write_endpoint(side, self._kind.value, self._get)
        super().__init__(operation, declared, config, self._write)
        self._fields.check_writable(config, is_update=self._kind is WriteKind.UPDATE)
        self._version = side.optional_text("version")
        self._has_version = "version" in self._inputs.templates
        self._reads_first = (
            self._write.needs_record
            or (self._write.needs_version and not (self._has_version and self._version))
            or (self._kind is WriteKind.UPDATE and _keeps_deleted_records(self._get))
        )
        if self._reads_first and self._get is None:
            raise InvalidConfig("get: is missing, and the write needs the current record")
        is_create = self._kind is WriteKind.CREATE
        self._write.checks_id = declared.checks_id and not is_create
        # With a wrong `id`, a listed record's ID addresses another record.
        self._reads_for_id = self._write.checks_id and self._get is not None
        self._write.is_record_read = self._reads_first or self._reads_for_id
        self._stored = StoredValues(
            declared,
            is_create=is_create,
            is_checked=is_checked(operation, config),
            version=self._version,
            assigned=(self._write.id_field, side.optional_text("changed")),
        )
        self._reads_back = declared.reads_back
        if self._reads_back and self._get is None:
            raise InvalidConfig("read_back: needs `get` or `item`")
        self._key = declared.idempotency_key if is_create else {}
        self._parent_field = side.optional_text("parent") if is_create else None
        self.relies_on_effect_key = bool(self._key)
        self.reapplies_writes = not is_create and self.effect is Effect.IDEMPOTENT
        self.sends_document = "values" in operation.inputs and not config.has("values")
        self.data_flow = replace(READS_ONE, reads_document=self.sends_document)
        self.default_output = "keep"
        self.writes = APPENDS if is_create else self._declared_writes(operation, config)
        is_exempt = self.writes.adds_nothing and self.effect is Effect.ONCE
        self._must_be_plain = is_exempt and not config.names_record
        if is_create and side.has("locked_by"):
            self.unverified_part = self._unverified_lock

    def _unverified_lock(self, request: Request, found: object) -> str:
        return unverified_lock(self._side, request.body["inputs"]["values"], found)

    def _declared_writes(self, operation: ApiOperation, config: Config) -> Writes:
        name, is_conditional = operation.binding["record"], self._has_version
        is_delete = self._kind is WriteKind.DELETE

        def records(request: Request) -> list[WrittenRecord]:
            inputs = request.body["inputs"]
            # Two profiles or record types may name one record, so a write never replaces another.
            content = (is_delete, is_conditional, repr(inputs))
            return [WrittenRecord(f"{name}/{inputs['record_id']}", None, content)]

        return Writes(
            effect.WriteKind.DELETE if is_delete else effect.WriteKind.OVERWRITE,
            records=records,
            key_sources=(self._inputs.templates["record_id"],),
            is_partial=True,
            key_kind=name,
            adds_nothing=not is_delete and self._fields.sets_only_plain_fields(config),
        )

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build the request. One that builds on the current record is completed in `perform`."""
        names = context.names
        if self._kind is WriteKind.UPDATE:
            document = for_update(document, self._inputs.templates.get("values"), names)
        inputs = self._evaluated(document, names)
        if "values" in inputs:
            if self.sends_document and isinstance(document.value, Stored):
                raise data_error("values: the document is a file or a long list; set `values`")
            values = document.value if self.sends_document else inputs["values"]
            if self._must_be_plain:
                self._fields.check_plain(values)
            if self.sends_document and self._inputs.decimals:
                values = self._inputs.decimals.written(values, document.declared)
            inputs["values"] = self._fields.written(values)
            if self._parent_field and "parent" in inputs:
                inputs["values"][self._parent_field] = inputs["parent"]
        endpoint, side = (
            self._write.with_inputs(_scope(inputs)),
            StepCall(self._side, names).as_side,
        )
        if not self._reads_first:
            message = endpoint.message_for(side, [self._sync_write(inputs, None)])
            return self._request(message, inputs, names)
        shown: Message = {"method": self._method, "headers": {}, "value": inputs.get("values")}
        path = endpoint.path_for(inputs["record_id"], names)
        return self._request({**shown, "path": path}, inputs, names)

    def normalize_request(self, request: Request) -> Request:
        """Keep the inputs of a write that reads first, because its request is incomplete."""
        if self._reads_first:
            return without_entries(request, "now_ms")
        return super().normalize_request(request)

    def _sync_write(self, inputs: Mapping[str, Any], current: SyncRecord | None) -> SyncWrite:
        values = inputs.get("values") or {}
        if self._kind is WriteKind.CREATE:
            return SyncWrite(self._kind, values)
        current = current or SyncRecord(inputs["record_id"], {})
        if self._has_version and self._version:
            expected = with_values(current.values, {self._version: inputs["version"]})
            current = current._replace(values=expected)
        return SyncWrite(self._kind, leaves(values) if self._write.replaces else values, current)

    async def perform(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Send the write, and return the record or as much of it as the response holds."""
        inputs, current, record = request.body["inputs"], None, None
        read_until = asyncio.get_running_loop().time() + call.timeout_s * _READ_BACK_SHARE
        may_be_gone = self._kind is WriteKind.DELETE and call.may_repeat
        if self._reads_first or self._reads_for_id:
            if (record := await self._current(client, request, call)) is None:
                if may_be_gone:
                    return self._reply(request, Written(), "already deleted")
                raise _not_found(request)
            current = record if self._reads_first else None
        elif self._stored.needs_former(inputs.get("values") or {}):
            record = await self._current_if_shown(client, request, call)
        sender = _KeyedClient(client, self._key) if self._key else client
        side = StepCall(self._side, Names(now_ms=request.body["now_ms"]), sender, call).as_side
        endpoint = self._write.with_inputs(_scope(inputs))
        write = self._sync_write(inputs, current)
        (result,) = await endpoint.write(side, [write])
        if isinstance(result, StepError):
            if may_be_gone and result.facts.get("status") in GONE:
                return self._reply(request, Written(), "already deleted")
            raise result
        if isinstance(result, PartlyWritten) and result.error:
            raise StepError(
                f"{result.error.message}; update the record instead of repeating this step",
                error_class=ErrorClass.PERMANENT,
                error_code="partly_applied",
            )
        if isinstance(result, Stale):
            if result.error and not await endpoint.is_conflict(side, write):
                raise result.error
            return await self._after_conflict(client, request, call)
        stored = result if isinstance(result, SyncRecord) else None
        reads_back = (
            stored is None and self._reads_back and self._stored.is_checked and "values" in inputs
        )
        if reads_back:
            stored = await self._read_back(client, request, call, result, read_until)
        after, before = (one.values if one else None for one in (stored, record))
        warning = UNCHECKED if reads_back and stored is None else ""
        reply = self._reply(request, result, f"{self._kind.value}d{warning}")
        if problem := self._stored.problem(inputs.get("values") or {}, after, before):
            is_once = call.is_once or self.effect is Effect.ONCE
            record_id = stored.id if stored else _id_of(request, result)
            return self._stored.failed(reply, problem, record_id, is_once=is_once)
        return reply

    async def _read_back(
        self, client: Http, request: Request, call: CallContext, result: WriteResult, until: float
    ) -> SyncRecord | None:
        """Return the record or None. The write has taken effect, so the step must not fail here."""
        inputs, record = request.body["inputs"], None
        if (record_id := _id_of(request, result)) is not None:
            body = {**request.body, "inputs": {**inputs, "record_id": record_id}}
            read = replace(call, effect_key=EffectKey(f"{call.effect_key}.after"))
            with contextlib.suppress(StepError, TimeoutError):
                async with asyncio.timeout_at(until):
                    record = await self._current(client, Request(request.target, body), read)
        return record

    async def _current_if_shown(
        self, client: Http, request: Request, call: CallContext
    ) -> SyncRecord | None:
        """Read the record for a comparison. A credential may be allowed to write, but not read."""
        try:
            return await self._current(client, request, call)
        except StepError as error:
            if error.error_class in (ErrorClass.PERMANENT, ErrorClass.DATA):
                return None
            raise

    async def _current(
        self, client: Http, request: Request, call: CallContext
    ) -> SyncRecord | None:
        if self._get is None:
            return None
        # An application may repeat its response to a key that it has seen.
        read = replace(call, effect_key=EffectKey(f"{call.effect_key}.read"))
        try:
            return await self._read(self._get, client, request, read)
        except StepError as error:
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:  # This call has written nothing.
                error.error_class = ErrorClass.TRANSIENT_DEFINITE
            raise

    async def _after_conflict(self, client: Http, request: Request, call: CallContext) -> Reply:
        """Succeed if an earlier attempt has changed the version, and otherwise raise."""
        message = f"{request.target}: the record has changed since its version was read"
        if not self._has_version and self._reads_first:
            raise StepError(message, error_class=ErrorClass.TRANSIENT_DEFINITE, error_code="stale")
        if call.may_repeat and self._kind is WriteKind.UPDATE:
            current = await self._current(client, request, call)
            wanted = leaves(request.body["inputs"]["values"])
            wanted.pop(self._version or "", None)
            if current and all(value_at(current.values, k) == v for k, v in wanted.items()):
                return self._reply(request, current, "already updated")
        raise StepError(message, error_class=ErrorClass.PERMANENT, error_code="stale")

    def _reply(self, request: Request, result: WriteResult, outcome: str) -> Reply:
        if isinstance(result, SyncRecord):
            # The response to a write may have only some fields.
            reply = Reply((result.values,), f"{request.target}: {outcome}")
            return self._fields.read_all(reply, selected=())
        value = with_values({}, {self._write.id_field: _id_of(request, result)})
        return Reply((value,), f"{request.target}: {outcome}")


def _id_of(request: Request, result: WriteResult) -> Any:
    known = result.id if isinstance(result, Written) else None
    return request.body["inputs"].get("record_id") if known is None else known


def _keeps_deleted_records(get: Endpoint | None) -> bool:
    """Return whether only a body shows a deletion, so that an update could revive the record."""
    return get is not None and "body" in words_read(get.config.anything("missing_if"))


def _scope(inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Return the inputs that every request of a step can read."""
    return {name: inputs[name] for name in ("params", "parent") if name in inputs}


def _not_found(request: Request, advice: str = "") -> StepError:
    return StepError(
        f"{request.target}: there is no record {request.body['inputs']['record_id']}{advice}",
        error_class=ErrorClass.PERMANENT,
        error_code="http_404",
        status=404,
    )
