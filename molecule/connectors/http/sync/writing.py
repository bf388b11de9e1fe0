"""Build the writes of a REST side, and read their results."""

from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import unquote, urlsplit

from molecule.component.config import Config
from molecule.component.sync.sides import (
    Stale,
    SyncRecord,
    SyncSide,
    SyncWrite,
    WriteResult,
    Written,
)
from molecule.connector_base.http.responses import body_errors
from molecule.connector_base.http.responses.error_responses import summarize
from molecule.connectors.http.sync.description import Description, typed
from molecule.connectors.http.sync.endpoint import Endpoint, Message, Response, is_outage
from molecule.connectors.http.sync.records import (
    as_list,
    has_fields_of,
    is_id,
    record_of,
    value_at,
    with_values,
)
from molecule.connectors.http.sync.settings import words_read
from molecule.model.effect import PARTIAL_CODES, ErrorClass
from molecule.model.errors import InvalidConfig, StepError

_REFUSALS: Final = (ErrorClass.PERMANENT, ErrorClass.DATA)


class WriteEndpoint(Endpoint):
    """The `create`, `update` or `delete` request."""

    checks_id = False
    """Whether a response that shows another record than the addressed one is an error."""

    def __init__(self, side: Config, name: str, get: Endpoint | None) -> None:
        super().__init__(side, name)
        config, self._get, self._version = self.config, get, side.optional_text("version")
        self._description = None if name == "delete" else Description.of(side)
        self._item_error = body_errors.body_expression(config, "item_error")
        default = "record" if self.method == "PUT" else "changes"
        self.replaces = name == "update" and (config.optional_text("send") or default) == "record"
        templates = map(config.optional_template, ("path", "query", "headers", "body"))
        read = {word for one in templates if one for word in words_read(one.shape)}
        self.needs_record = name != "create" and (self.replaces or "record" in read)
        """Whether the request holds more of the current record than its ID and version."""
        self.needs_version = name != "create" and (
            "version" in read or (name == "update" and bool(self._version))
        )
        if self.batch and bool(self._item_error) == bool(config.anything("atomic")):
            raise InvalidConfig(
                f"{name}.batch: needs `item_error` to find the refused records, or `atomic: true` "
                "if the application writes all records or none, but not both"
            )

    async def write(self, side: SyncSide, writes: Sequence[SyncWrite]) -> list[WriteResult]:
        """Send one record or one batch, in the types that the application describes."""
        if self._description is None:
            return await self._write(side, writes)
        description = self._description.with_inputs(self.inputs)
        try:
            fields = await description.fields(side, ())
        except StepError as error:
            return [error] * len(writes)
        converted = [await self._converted(side, description, one) for one in writes]
        valid = [one for one in converted if isinstance(one, SyncWrite)]
        sent = iter(await self._write(side, valid) if valid else ())
        results = (one if isinstance(one, StepError) else next(sent) for one in converted)
        return [typed(fields, [x])[0] if isinstance(x, SyncRecord) else x for x in results]

    async def _converted(
        self, side: SyncSide, description: Description, write: SyncWrite
    ) -> SyncWrite | StepError:
        try:
            if (current := write.current) and self.needs_record:
                current = current._replace(values=await description.written(side, current.values))
            return SyncWrite(write.kind, await description.written(side, write.values), current)
        except StepError as error:
            return error

    async def _write(self, side: SyncSide, writes: Sequence[SyncWrite]) -> list[WriteResult]:
        """Send one request. A refused batch is halved to find the records at fault."""
        refusal: WriteResult = Stale()
        try:
            response = await self.send(side, self.message_for(side, writes))
        except StepError as error:
            is_unmet = error.facts.get("status") == HTTPStatus.PRECONDITION_FAILED
            if self._may_be_partial(error, len(writes)):
                error.error_class = ErrorClass.TRANSIENT_UNKNOWN
            if is_unmet and self.name != "create":
                refusal = Stale(error)
            elif is_outage(error) or error.error_class not in _REFUSALS:
                return [error] * len(writes)
            else:
                refusal = error
        else:
            if not response.is_stale:
                try:
                    return self._results(side, writes, response)
                except StepError as error:
                    error.error_class = ErrorClass.TRANSIENT_UNKNOWN  # The write was accepted.
                    return [error] * len(writes)
        if not (half := len(writes) // 2):
            return [refusal]
        return await self._write(side, writes[:half]) + await self._write(side, writes[half:])

    async def is_conflict(self, side: SyncSide, write: SyncWrite) -> bool:
        """Return whether a 412 may mean an edit, for a step that writes outside of a sync."""
        headers = self.message_for(side, [write])["headers"]
        has_header = any(name.lower().startswith("if-") for name in headers)
        is_conditional = has_header or self.needs_version or self.needs_record
        if (before := write.current) is None or not is_conditional:
            return False
        if self._get is None or self._get.name != "get":
            return True
        try:
            records, _ = await self._get.with_inputs(self.inputs).read(side, [before.id])
        except StepError:
            return True
        if (now := records.get(str(before.id))) is None:
            return True
        if before.version and before.version != now.version:
            return True
        if name := self._version:
            return str(value_at(before.values, name)) != str(value_at(now.values, name))
        return not before.version and before.values != now.values

    def _may_be_partial(self, error: StepError, count: int) -> bool:
        """Return whether a refused request may have created records nevertheless."""
        is_refusal = error.error_class is ErrorClass.PERMANENT and not is_outage(error)
        is_atomic = count == 1 or self.config.anything("atomic")
        return self.name == "create" and (
            error.error_code in PARTIAL_CODES or (is_refusal and not is_atomic)
        )

    def message_for(self, side: SyncSide, writes: Sequence[SyncWrite]) -> Message:
        """Render the request for one record or one batch. Raises `StepError`."""
        each = [self._inputs(one) for one in writes]
        inputs = each[0]
        if self.batch:
            ids, values = ([one[name] for one in each] for name in ("id", "values"))
            inputs = {"writes": each, "ids": ids, "values": values}
        body = with_values({}, {self.wrap: inputs["values"]}) if self.wrap else inputs["values"]
        message = self.message(inputs, side.names, None if self.name == "delete" else body)
        current = writes[0].current
        has_condition = "if-match" in map(str.lower, message["headers"])
        if current and current.version and not (self.batch or has_condition):
            # An ETag is valid only for the resource that has sent it.
            is_same = message["path"].partition("?")[0] == self._path_of(side, current.id)
            message["headers"] |= {"If-Match": current.version} if is_same else {}
        return message

    def _inputs(self, write: SyncWrite) -> dict[str, Any]:
        if (current := write.current) is None:
            return {"id": None, "values": with_values({}, write.values)}
        changes, version = dict(write.values), current.version
        if self._version and (self.needs_version or current.values):
            version = changes[self._version] = value_at(current.values, self._version)
            if version is None:
                message = f"version: the record has no `{self._version}`; check the field's name"
                raise StepError(message, error_class=ErrorClass.DATA)
        values = with_values(current.values if self.replaces else {}, changes)
        return {"id": current.id, "values": values, "record": current.values, "version": version}

    def _path_of(self, side: SyncSide, record_id: Any) -> str:
        if self._get is None:
            return ""
        message = self._get.message(
            {**self.inputs, "id": record_id, "ids": [record_id]}, side.names
        )
        return str(message["path"]).partition("?")[0]

    def _results(
        self, side: SyncSide, writes: Sequence[SyncWrite], response: Response
    ) -> list[WriteResult]:
        items = as_list(self.result(response))
        if len(items) != len(writes):
            if self._item_error:
                raise response.unexpected("it lacks one result for each record; check `result`")
            items = [None] * len(writes)
        elif len(writes) > 1:
            items = self._in_order(side, writes, items)
        return [self._result_of(side, *pair, response) for pair in zip(writes, items, strict=True)]

    def _in_order(self, side: SyncSide, writes: Sequence[SyncWrite], items: list[Any]) -> list[Any]:
        """Sort a batch's results like its writes, if they name their records."""
        names = side.fields.matched if self.name == "create" else (self.id_field,)

        def key(values: Any) -> tuple[str, ...]:
            return tuple(str(value_at(values, name)).strip().casefold() for name in names)

        keys = [key(one.current.values if one.current else one.values) for one in writes]
        by_key = {key(one): one for one in items}
        is_moved = any(
            key(item) != own and own in by_key for own, item in zip(keys, items, strict=True)
        )
        if not is_moved:
            return items
        return [by_key.get(one) if keys.count(one) == 1 else None for one in keys]

    def _result_of(
        self, side: SyncSide, write: SyncWrite, item: Any, response: Response
    ) -> WriteResult:
        if self._item_error and item is None:
            return response.unexpected("it has no result for this record", is_write=True)
        if reason := body_errors.evaluate(self._item_error, item):
            text = response.client.redact_token(summarize(reason).encode()).decode()
            message = f"{response.target} refused the record: {text}"
            return StepError(message, error_class=ErrorClass.PERMANENT, error_code="item_refused")
        # The ID in a 202 response may be that of a job.
        if response.status == HTTPStatus.ACCEPTED:
            return Written()
        record, current = record_of(item, self.id_field), write.current
        if self.checks_id and record and current:
            own_ids = (current.id, write.values.get(self.id_field, current.id))
            if str(record.id) not in map(str, own_ids):
                return self._other_record(response, record)
        if self.name == "delete":
            return Written()
        if current is not None:
            expected = write.values.get(self.id_field, current.id)
            if record is None or str(record.id) != str(expected):
                is_renamed = record is not None and self.id_field in write.values
                return Written(record.id if record and is_renamed else expected)
        if record is None:
            return self._created(side, item, response)
        has_etag = side.config.boolean("etag") and not self.batch
        record = record._replace(version=response.etag if has_etag else None)
        return record if self._is_whole(side, record, write) else Written(record.id)

    def _other_record(self, response: Response, record: SyncRecord) -> StepError:
        return StepError(
            f"{response.target} was accepted, but the response shows the record whose "
            f"`{self.id_field}` is {record.id}, so that one may have been {self.name}d; check it, "
            f"and the profile's `id` and `{self.name}.result`",
            error_class=ErrorClass.PERMANENT,
            error_code="wrong_record",
        )

    def _is_whole(self, side: SyncSide, record: SyncRecord, write: SyncWrite) -> bool:
        """Return whether a response can replace a read, also as the basis of a further write."""
        current, read = write.current, side.fields.read
        if read is None or (current and current.version and not record.version):
            return False
        if self._version and value_at(record.values, self._version) is None:
            return False
        model = current.values if current else with_values({}, write.values)
        return has_fields_of(record.values, {name: model.get(name) for name in read})

    def _created(self, side: SyncSide, item: Any, response: Response) -> WriteResult:
        """Return the result of a create whose response is not a record."""
        if is_id(item) and self.config.has("result"):
            return Written(item)
        location = urlsplit(response.headers.get("location", "")).path.rstrip("/")
        if not self.batch and (last := unquote(location.rpartition("/")[2])):
            path = self._path_of(side, last)
            if path != self._path_of(side, f"{last}0") and location.endswith(path.rstrip("/")):
                return Written(last)
        if response.body is None or response.status == HTTPStatus.CREATED:
            return Written()
        problem = f"the response has no `{self.id_field}`; check `wrap` or `create.result`"
        return response.unexpected(problem, is_write=True)
