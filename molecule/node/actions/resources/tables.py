"""Put and delete rows of key tables."""

from collections.abc import Callable
from typing import Any

import orjson

from molecule.access.policy import Actor
from molecule.cluster.rules.data import key_table_changes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Rejected
from molecule.cluster.state.records.key_table import TableName
from molecule.config import Limits
from molecule.model.codec import lossless_json, shared_values
from molecule.model.errors import Conflict, LimitExceeded, MoleculeError, NotFound
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.tables_queues_triggers import (
    DELETE_ROW,
    GET_ROW,
    PUT_ROW,
    RowArguments,
)
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.wire.v1 import commands_pb2 as c


class TableActions:
    """Authorizes and proposes changes to table rows."""

    def __init__(
        self,
        *,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        limits: Limits,
        sources: SourceQueries | None = None,
    ) -> None:
        self._sources = sources
        self._forwarder = forwarder
        self._state = state
        self._limits = limits

    @handles_action(PUT_ROW, catch_up=CatchUp.SKIP)
    async def _handle_put(self, call: ActionCall[RowArguments]) -> View:
        await self.put(call.actor, call.name, call.arguments, within_s=call.within_s)
        return await call.read_back(GET_ROW, call.name, must_catch_up=True)

    async def put(self, actor: Actor, name: str, fields: RowArguments, *, within_s: float) -> None:
        """Write a row. Raises `Conflict` if the `if` condition does not hold.

        `OutcomeUnknown` is passed to the caller without a retry.
        """
        environment, table, key = name.split("/", 2)
        await self._require_declared(environment, table)
        condition = str(fields.get("if", "always"))
        change = c.TableChange(
            table=table,
            key=key,
            action="put",
            value=self._row_json(fields.get("value")),
            unique={str(unique): str(value) for unique, value in fields.get("unique", {}).items()},
            condition="" if condition == "always" else condition,
        )
        if condition == "equals":
            change.expected = self._row_json(fields.get("equals"))
        await self._propose(actor, environment, change, within_s=within_s)

    async def _require_declared(self, environment: str, table: str) -> None:
        """Raise `NotFound` if a write would create a table that the environment does not list."""
        if self._sources is None or TableName(environment, table) in self._state().key_tables:
            return
        settings = await self._sources.settings(environment)
        declared = orjson.loads(settings).get("key_tables") if settings else None
        if declared and table not in declared:
            raise NotFound(
                f"environment {environment} has no key table {table}: use one of "
                f"{', '.join(declared)}, or add it to `key_tables` in "
                f"environments/{environment}.yaml"
            )

    def _row_json(self, value: Any) -> str:
        text = lossless_json.dumps(value).decode()
        return shared_values.for_rules(text, self._state().rules_version)

    @handles_action(DELETE_ROW, catch_up=CatchUp.SKIP)
    async def _handle_delete(self, call: ActionCall[NoArguments]) -> View:
        # Authorize before reading, so that an unauthorized caller learns nothing about the row.
        await call.barrier.catch_up()
        deleted_row = await call.read(GET_ROW, call.name, {})
        await self.delete(call.actor, call.name, within_s=call.within_s)
        return deleted_row

    async def delete(self, actor: Actor, name: str, *, within_s: float) -> None:
        """Delete a row. Raises `NotFound` if it is not in this node's replica."""
        environment, table, key = name.split("/", 2)
        if key_table_changes.find(self._state(), TableName(environment, table), key) is None:
            raise NotFound(f"table {table} in environment {environment} has no row {key}")
        change = c.TableChange(table=table, key=key, action="delete")
        await self._propose(actor, environment, change, within_s=within_s)

    async def _propose(
        self, actor: Actor, environment: str, change: c.TableChange, *, within_s: float
    ) -> None:
        edit = c.EditTable(
            environment=environment, change=change, actor=protobuf_conversion.actor_to_wire(actor)
        )
        commands = [c.Command(version=1, edit_table=edit)]
        # A retry after an unknown outcome could overwrite a change that was made in between.
        result = await self._forwarder.propose_with_retry(
            commands, within_s=within_s, repeat_unknown=False
        )
        outcome = result.outcomes[0]
        if isinstance(outcome, Rejected):
            raise self._rejection_error(environment, change, outcome)

    def _rejection_error(
        self, environment: str, change: c.TableChange, rejected: Rejected
    ) -> MoleculeError:
        if rejected.reason != "limit":
            return rejections.rejection_error(
                rejected, environment=environment, table=change.table, key=change.key
            )
        limit = str(rejected.facts.get("limit"))
        allowed = int(getattr(self._limits, limit, 0))
        if limit == "table_row_bytes_max":
            size = len(change.key.encode()) + len(change.value.encode())
            return LimitExceeded(limit=limit, allowed=allowed, asked=size)
        row = f"row {change.key} of table {change.table}"
        message = (
            f"cannot store {row}: the limit {limit} ({allowed}) has been reached; delete rows first"
        )
        return Conflict(message, limit=limit)
