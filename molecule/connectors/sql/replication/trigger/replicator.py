"""Decide when each table is loaded and when its changes are submitted.

Changes wait in memory while their table has an open execution, so a slow target gets fewer and
larger commits.

After five minutes, or once all tables have 16 MB, they are queued in the cluster. A slow target
with 50 queued executions delays the other tables. A failing one does not, and is loaded again once
it has 100. A failed table is read again after five seconds to 15 minutes.

Invariant: the stored position of the log precedes every buffered change, and is committed only
after the states of all tables.
"""

import math
import uuid
from collections import Counter
from contextlib import aclosing, nullcontext
from dataclasses import replace
from itertools import chain
from typing import Final

import orjson

from molecule.component.triggering import TriggerContext
from molecule.connectors.sql.cdc.source_protocol import CascadedRows
from molecule.connectors.sql.cdc.sources import is_position_lost
from molecule.connectors.sql.connector import Sql
from molecule.connectors.sql.replication.trigger.cascades import Cascades
from molecule.connectors.sql.replication.trigger.change_log import ChangeLog
from molecule.connectors.sql.replication.trigger.failover import Failover
from molecule.connectors.sql.replication.trigger.plans import Plan
from molecule.connectors.sql.replication.trigger.settings import Method, Settings
from molecule.connectors.sql.replication.trigger.stored_group import StoredGroup
from molecule.connectors.sql.replication.trigger.table import Table
from molecule.connectors.sql.replication.trigger.table_set import TableSet
from molecule.model.errors import StepError
from molecule.model.runtime.replicated_tables import Phase, SourceState, names_group, source_group

_BUSY_POLL_MS: Final = 500
_LOADING_POLL_MS: Final = 50
"""Applies while further tables wait for the running loads."""
_IDLE_POLL_MS: Final = 60_000
_BUFFER_BYTES_MAX: Final = 16 * 1024 * 1024
_BUFFER_MS_MAX: Final = 5 * 60_000
"""Older changes are queued in the cluster, so that the source can discard its log."""
_LOADS_MAX: Final = 3
"""The number of concurrent loads for each write step."""
_SLOW_LOAD_MS: Final = 60_000
"""A load that takes longer may be stuck, and no longer delays the loads of other tables."""


class Replicator:
    """One run of the trigger."""

    _group: StoredGroup
    _names: StoredGroup
    _stored: SourceState

    def __init__(self, settings: Settings, context: TriggerContext, client: Sql) -> None:
        self._settings, self._context = settings, context
        self._tables = TableSet(settings, context, client)
        is_captured = settings.method is Method.CDC
        self._log = (
            ChangeLog(client, settings, context, self._on_gap, self._on_cascade)
            if is_captured
            else None
        )
        self._cascades = Cascades()
        self._failover: Failover | None = None
        if self._log is not None and self._log.publication is None:
            self._failover = Failover(self._log, self._tables, context.report_warning)
        self._refreshed_at_ms = self._log_due_ms = 0

    async def run(self) -> None:
        """Run until cancelled."""
        context = self._context
        group = source_group(context.environment, context.process)
        progress = await context.group(group)
        self._group = StoredGroup(context, group, progress)
        self._stored = SourceState.decode(progress.name)
        group = names_group(context.environment, context.process)
        self._names = StoredGroup(context, group, await context.group(group))
        await self._tables.restore(self._stored, self._names.name)
        try:
            await self._open_log()
            await self._refresh()
            await self._commit()
            while True:
                await self._poll()
                await context.wait(self._delay_ms() / 1000)
        except StepError as error:
            if not is_position_lost(error):
                raise
            message = f"{error.message.partition('; ')[0]}; all tables are loaded again"
            context.report_gap(message)
            await self._store(replace(self._stored, position=None))
            raise StepError(
                message, error_class=error.error_class, error_code=error.error_code
            ) from error
        finally:
            if self._log is not None:
                await self._log.close()

    async def _open_log(self) -> None:
        log, slot = self._log, self._stored.slot
        if slot and (log is None or log.name != slot):
            self._context.report_warning(
                f"replication slot {slot} is no longer read; if it still exists, run "
                f"`SELECT pg_drop_replication_slot('{slot}')`, or the database's disk fills up"
            )
        if log is None:
            return
        if log.publication is not None and log.name != slot:
            await self._tables.read_catalog()  # A mistake must not leave an unread slot behind.
            await log.publication.check_unused()
            await self._store(replace(self._stored, slot=log.name, position=None))
        if self._stored.position is None:
            await self._store(replace(self._stored, log=uuid.uuid4().hex))
            position = await log.start(self._context.now_ms())
            await self._store(replace(self._stored, position=position))
        position = self._stored.position
        if self._failover is not None:
            position = await self._failover.relocate(position)
            if position != self._stored.position:
                await self._store(replace(self._stored, position=position))
            position = self._failover.resume(position)
        await log.open(position)

    async def _poll(self) -> None:
        now_ms = self._context.now_ms()
        for table in self._tables:
            was_busy = table.open
            await table.observe()
            if was_busy and not table.open and table.buffered_bytes:
                self._log_due_ms = now_ms
        if self._log is not None and now_ms >= self._log_due_ms:
            with self._failover.reading() if self._failover else nullcontext():
                await self._capture(self._log, now_ms)
        age_ms = now_ms - self._refreshed_at_ms
        if age_ms >= min(self._settings.every_ms, _IDLE_POLL_MS):
            await self._refresh()
        await self._start_reads(now_ms)
        await self._commit()

    async def _refresh(self) -> None:
        self._refreshed_at_ms = self._context.now_ms()
        await self._tables.refresh(self._log.publication if self._log else None, self._stored.log)

    async def _capture(self, log: ChangeLog, now_ms: int) -> None:
        """Read to the end of the log, and submit the changes of the tables that were idle before.

        The first changes after a load therefore include all that the load has seen, and no row
        returns to an older value.
        """
        tables, behind = self._tables, set[Table]()
        async with aclosing(log.read(now_ms)) as batches:
            async for batch in batches:
                if sum(table.buffered_bytes for table in tables) >= _BUFFER_BYTES_MAX:
                    behind |= await self._relieve_buffers(log)
                for name in batch.keys() & tables.captured.keys():
                    for table in tables.captured[name]:
                        table.buffer(batch[name], log.checkpoint)
        is_current = log.is_caught_up and not behind
        self._log_due_ms = now_ms + (self._settings.every_ms if is_current else 0)
        await self._refresh()
        for table in chain(*tables.captured.values()):
            is_idle = not table.open and not table.state.is_load_due
            if table.buffered_bytes:
                if is_idle or table in behind or now_ms - table.buffered_at_ms >= _BUFFER_MS_MAX:
                    await self._submit_changes(table, log)
            elif is_idle and table not in self._cascades:
                table.current_at_ms = max(table.current_at_ms, log.current_at_ms)
            if table in self._cascades and not table.buffered_bytes:
                await self._cascades.submit(table, log, tables.hasher)

    async def _relieve_buffers(self, log: ChangeLog) -> set[Table]:
        """Queue the changes of the tables that have the most, and return those tables."""
        await self._refresh()
        relieved = set()
        while sum(table.buffered_bytes for table in self._tables) >= _BUFFER_BYTES_MAX / 2:
            table = max(self._tables, key=lambda table: table.buffered_bytes)
            relieved.add(table)
            await table.observe()
            if not await self._submit_changes(table, log):
                await self._commit()
                await self._context.wait(_BUSY_POLL_MS / 1000)
        await self._commit()
        return relieved

    async def _submit_changes(self, table: Table, log: ChangeLog) -> bool:
        """Return whether the table's buffer could be emptied."""
        while table.buffered_bytes:
            if table.needs_pause or not await table.submit_changes(self._tables.hasher, log):
                return False
            if table.buffered_bytes:
                await table.observe()
        return True

    def _on_gap(self, name: str, reason: str) -> None:
        for table in self._tables.captured.get(name, ()):
            self._context.report_warning(f"table {table.name} is loaded again: {reason}")
            table.require_load()

    def _on_cascade(self, rows: CascadedRows) -> None:
        for table in self._tables.captured.get(rows.table, ()):
            if self._log is None or not self._cascades.add(table, rows, self._log.checkpoint):
                if not table.state.is_load_due:
                    self._context.report_warning(
                        f"table {table.name} is loaded again: a foreign key may have changed it"
                    )
                table.require_load()

    async def _start_reads(self, now_ms: int) -> None:
        loads = Counter(
            table.state.step
            for table in self._tables
            if table.open
            and table.state.phase == Phase.LOADING
            and now_ms - table.state.loaded_at_ms < _SLOW_LOAD_MS
        )
        may_start = any(loads[table.state.step] < _LOADS_MAX for table, _ in self._due(now_ms))
        if not may_start:
            return
        await self._refresh()
        for table, plan in self._due(now_ms):
            if table.state.is_load_due or plan.method is Method.FULL:
                step = table.state.step
                if loads[step] >= _LOADS_MAX or not await self._prepare_load(table, plan):
                    continue
                loads[step] += 1
            await table.submit_read(plan, self._tables.hasher)

    def _due(self, now_ms: int) -> list[tuple[Table, Plan]]:
        """Return the tables to read, starting with the one that has waited longest."""
        due = [
            (one, one.plan) for one in self._tables if one.plan and self._read_due_ms(one) <= now_ms
        ]
        return sorted(due, key=lambda each: each[0].state.loaded_at_ms)

    def _read_due_ms(self, table: Table) -> float:
        plan, state = table.plan, table.state
        if plan is None or table.open:
            return math.inf
        if state.is_load_due or state.phase == Phase.FAILING:
            return state.retry_at_ms
        if plan.method is Method.FULL:
            return state.loaded_at_ms + self._settings.reload_every_ms
        return state.read_at_ms + self._settings.every_ms if plan.cursor else math.inf

    async def _prepare_load(self, table: Table, plan: Plan) -> bool:
        """Return whether a load would now see every change that the table does not buffer.

        The log lacks what a transaction wrote before the table was published. It may also show a
        commit that is not yet visible, because the commit waits for a synchronous standby.
        """
        log = self._log
        if not table.state.is_load_due:
            table.require_load()
        if log is None or plan.method is not Method.CDC:
            return True
        end = await log.end() if table.writers is None else table.state.last_change
        writers = await log.writers(plan.source, end)
        table.expect_load(end, writers)
        return not table.writers

    def _delay_ms(self) -> float:
        now_ms = self._context.now_ms()
        due_ms: list[float] = [self._log_due_ms if self._log else now_ms + self._settings.every_ms]
        read_due_ms = min(map(self._read_due_ms, self._tables), default=math.inf)
        due_ms.append(max(read_due_ms, now_ms + _BUSY_POLL_MS))
        poll_ms = _LOADING_POLL_MS if read_due_ms <= now_ms else _BUSY_POLL_MS
        # An execution that has been open for long is checked less often.
        ages_ms = (now_ms - table.active_at_ms for table in self._tables if table.open)
        due_ms += [now_ms + max(age_ms / 10, poll_ms) for age_ms in ages_ms]
        return min(max(min(due_ms) - now_ms, 0), _IDLE_POLL_MS)

    async def _commit(self) -> None:
        tables, log = self._tables, self._log
        for table in tables:
            await table.save()
        stored = replace(
            self._stored,
            current_at_ms={table.name: table.current_at_ms for table in tables},
            matched_patterns=tables.matched_patterns,
            common_at_ms=None,
        )
        names = orjson.dumps(sorted(stored.current_at_ms)).decode()
        if names == self._names.name:
            stored = stored.without_idle_tables()
        if log is not None:
            waiting = [table.checkpoint for table in tables if table.checkpoint]
            waiting += self._cascades.checkpoints()
            oldest = min(waiting, key=lambda one: one.batches, default=log.checkpoint)
            position = self._failover.encode(oldest.stored) if self._failover else oldest.stored
            stored = replace(stored, position=position)
        await self._store(stored)
        await self._names.write(names)
        if log is not None:
            log.confirm(stored.position)

    async def _store(self, stored: SourceState) -> None:
        await self._group.write(stored.encode())
        self._stored = stored
