"""The `save` step: create or update a record with its lines, by a business key."""

import time
from dataclasses import replace
from typing import Any, Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import CallContext, Lineage, Reply, Request, StepContext
from molecule.component.data_flow import READS_ONE
from molecule.component.imported_api import ApiOperation, Declared
from molecule.component.mappings.empty_fields import for_update
from molecule.component.spec import Spec
from molecule.component.sync.readers import leaves, table_key
from molecule.component.sync.sides import SyncSide
from molecule.component.writes import Writes, WrittenRecord
from molecule.connector_base.http import empty_filters, stored_values
from molecule.connector_base.http.profile_records import RecordFields, StepInputs
from molecule.connector_base.http.saving.locks import ContinueLater
from molecule.connector_base.http.saving.record_type import RecordType
from molecule.connector_base.http.saving.saver import OR_CREATE, RunMemory, Saver
from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import Effect, WriteKind
from molecule.model.errors import InvalidConfig

SAVE_SPEC: Final = Spec(
    summary="Create or update a record.",
    fields=stored_values.FIELDS,
    connection=True,
    errors=(
        "`data`: a code names no record (`unknown_code`) or several (`ambiguous_code`), or the "
        "application has not stored a value (`not_stored`). Otherwise, the error of a request."
    ),
    across_failover=(
        "The step runs again. It searches for the record first, and writes only what is missing "
        "once an interrupted request can no longer arrive."
    ),
    search_terms=("upsert", "create or update", "find or create"),
)
_RUNS_MAX: Final = 64
_EFFECTS_MAX: Final = 64
"""The cluster keeps the result of each change of a lock until a reply confirms it."""


class RecordSave(CoreCapabilities, standard=True):
    """Saves one record in each call. It waits for a lock by asking for a further call."""

    effect = Effect.IDEMPOTENT
    default_output = "keep"
    reapplies_writes = True

    def __init__(
        self, operation: ApiOperation, declared: Declared, config: Config, side: type[SyncSide]
    ) -> None:
        self._declared, self._side = declared, side
        self._inputs, self._fields = StepInputs(operation, config, declared), RecordFields(declared)
        self._checks_values = stored_values.is_checked(operation, config)
        self._runs: dict[tuple[str, int], RunMemory] = {}
        self._latest_type: RecordType | None = None
        self._described: dict[str, Any] = {}
        self._fields.check_writable(config)
        self.sends_document = not config.has("values")
        self.data_flow = replace(READS_ONE, reads_document=self.sends_document)
        match = self._inputs.templates["match"]
        if isinstance(match.shape, dict):
            self._check_key(match.shape)
        self.writes = Writes(
            WriteKind.OVERWRITE,
            records=_written_record,
            key_sources=(match,),
            is_partial=True,
            key_kind=f"{declared.record} key",
        )

    def _check_key(self, match: dict[str, Any]) -> None:
        if not match:
            raise InvalidConfig("match: must name the fields that identify a record")
        for name in match:
            if self._declared.fields.get(name, {}).get("read_only"):
                problem = "is read-only, so a new record would lack it; match by another field"
                raise InvalidConfig(f"match.{name}: {problem}")
        if (searchable := self._declared.search_fields) and match.keys().isdisjoint(searchable):
            names = ", ".join(f"`{name}`" for name in searchable)
            raise InvalidConfig(f"match: the application can search only by {names}")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Evaluate the key and the values. Codes are looked up later, so that a repair does too."""
        document = for_update(document, self._inputs.templates.get("values"), context.names)
        inputs = self._inputs.of(document, context.names)
        match, values = inputs["match"], inputs["values"]
        if self.sends_document:
            values, decimals = document.value, self._inputs.decimals
            values = decimals.written(values, document.declared) if decimals else values
        empty_filters.check_match(codes := _without_creation(match))
        if not isinstance(values, dict):
            problem = f"must be a map of fields, got {format_value(values)}"
            raise data_error(f"values: {problem}", field="values")
        key = ", ".join(
            f"{name}={table_key(value)}" for name, value in sorted(leaves(codes).items())
        )
        body = {"match": match, "values": values}
        return Request(
            f"save {self._declared.record} {key}",
            body | ({"params": params} if (params := self._given(inputs["params"])) else {}),
        )

    def _given(self, params: dict[str, Any]) -> dict[str, Any]:
        return {name: one for name, one in params.items() if name in self._inputs.templates}

    async def perform(self, client: Any, request: Request, call: CallContext) -> Reply:
        """Return the record as it is stored."""
        body, memory = request.body, self._memory(call.lineage)
        kind = self._record_type({**self._declared.defaults, **body.get("params", {})})
        watched, names = body.get("watched"), Names(now_ms=time.time_ns() // 1_000_000)
        saver = Saver(client, call, names, memory, watched, self._checks_values)
        try:
            if len(memory.effects) > _EFFECTS_MAX and not call.retry:
                raise ContinueLater(0, watched)
            record, outcome = await saver.save(kind, body["match"], body["values"])
        except ContinueLater as later:
            return Reply(
                detail=f"{request.target}: waiting for an earlier write of a record",
                next_request=Request(request.target, {**body, "watched": later.watched}),
                next_delay_ms=later.delay_ms,
                cluster_effects=memory.take_effects(),
            )
        detail = f"{request.target}: {outcome}"
        reply = Reply((record.values,), detail, cluster_effects=memory.take_effects())
        types = self._fields.read_all(reply, selected=()).types
        return replace(reply, values=(kind.shown(record.values),), types=types)

    def _record_type(self, params: dict[str, Any]) -> RecordType:
        if self._latest_type is None or self._latest_type.params != params:
            self._latest_type = RecordType(self._declared, params, self._side, self._described)
        return self._latest_type

    def _memory(self, lineage: Lineage | None) -> RunMemory:
        if lineage is None:
            return RunMemory()
        run = (lineage.execution, lineage.fencing_token)
        memory = self._runs[run] = self._runs.pop(run, RunMemory())
        if len(self._runs) > _RUNS_MAX:
            del self._runs[next(iter(self._runs))]
        return memory


def _without_creation(match: Any) -> Any:
    if not isinstance(match, dict):
        return match
    return {name: _without_creation(one) for name, one in match.items() if name != OR_CREATE}


def _written_record(request: Request) -> list[WrittenRecord]:
    body = request.body
    values = leaves(body["values"])
    name = f"{request.target} {body.get('params', '')}"
    return [WrittenRecord(name, tuple(values) or None, tuple(map(repr, values.values())))]
