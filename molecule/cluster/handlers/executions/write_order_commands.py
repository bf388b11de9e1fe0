"""Handle the claim that precedes a write whose records other work may concern."""

import base64
from itertools import product, starmap
from typing import Final

from molecule.cluster.rules.executions import fencing
from molecule.cluster.rules.write_order import interrupted_writes, pages, stored_versions, writers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.write_log import WriteLog
from molecule.model.naming.ids import ExecutionId
from molecule.model.records.record_labels import may_share_records
from molecule.model.records.write_claims import (
    BUSY,
    DIGEST_BYTES,
    GRANTED,
    SEARCHED_MAX,
    split_digests,
)
from molecule.wire.v1 import write_log_pb2 as wire

_FILE_MS: Final = 86_400_000
"""How long before a line was set aside the other lines of its file may have been accepted."""


def claim_writes(state: ClusterState, command: wire.ClaimWrites, changes: Changes) -> Outcome:
    """Lock a request's records, and return the logged writes that may be newer."""
    execution = state.executions.get(ExecutionId(command.execution))
    if execution is None or not fencing.may_intend(execution, command.token):
        return fencing.reject_stale(
            state, command.execution, command.token, changes, command_name="claim_writes"
        )
    writers.apply_report(state, execution, command.report, changes)
    log, writer = writers.writer_of(state, execution, changes)
    if log.interrupted:
        interrupted_writes.set_timeout(state, log, command.lands_within_ms_max)
    if command.stays_exclusive:
        is_alone = writers.is_uncontested(state, log, execution)
        return Applied(0, {"answer": GRANTED if is_alone else BUSY})
    if writer.is_exclusive:
        log.end_exclusive(writer)
        for entry in command.in_flight:
            log.add_claim(writer, entry.number, writers.stamped(state, execution, entry))
    number = command.claim.number
    # A delayed copy of the command must not lock the records of a request that has ended.
    is_new = number > writer.last_claim and not _is_locked(state, log, execution, command.claim)
    if not is_new and number not in writer.claims:
        return Applied(0, {"answer": BUSY})
    verdict, versions = stored_versions.claim(state, execution, number, command.versions)
    if verdict != GRANTED:
        return Applied(0, {"answer": verdict})
    if is_new:
        writer.last_claim = number
        log.add_claim(writer, number, writers.stamped(state, execution, command.claim))
        if log.interrupted:
            interrupted_writes.on_claimed(state, log, execution, command.claim)
    answer = wire.WritePage()
    if not command.skips_search:
        answer = _newer_entries(state, log, execution, command, writer.claims[number])
    answer.last_page = log.last_page
    answer.versions.extend(versions)
    encoded = base64.b64encode(answer.SerializeToString(deterministic=True)).decode()
    return Applied(0, {"answer": GRANTED, "value": encoded})


def _is_locked(
    state: ClusterState, log: WriteLog, execution: Execution, claim: wire.WriteEntry
) -> bool:
    if log.interrupted and interrupted_writes.blocks(state, log, execution, claim):
        return True
    # While a backlog drains, every slot has a claim, typically of one record.
    if log.is_free(claim.records):
        return False
    wanted: frozenset[bytes] = frozenset()
    for name, other in log.writers.items():
        if name == execution.id:
            continue
        if other.is_exclusive:
            labels = (writers.labels_of(state, one) for one in (execution, state.executions[name]))
            if any(starmap(may_share_records, product(*labels))):
                return True
        for held in other.claims.values():
            if held.is_shared and claim.is_shared:
                continue
            wanted = wanted or frozenset(split_digests(claim.records))
            records = held.records
            if wanted and len(records) == DIGEST_BYTES and records not in wanted:
                continue
            if not (wanted and records and wanted.isdisjoint(split_digests(records))):
                return True
    return False


def _newer_entries(
    state: ClusterState,
    log: WriteLog,
    execution: Execution,
    command: wire.ClaimWrites,
    claim: wire.WriteEntry,
) -> wire.WritePage:
    position = (claim.at_ms, claim.serial)
    since = position if command.wants_own_input or claim.rank else (claim.at_ms, claim.serial + 1)
    file = writers.age_of(state, execution).set_aside_from
    if log.newest < since and not file:
        return wire.WritePage()

    def is_wanted(entry: wire.WriteEntry) -> bool:
        is_recent = (entry.at_ms, entry.serial) >= since
        return entry.token != claim.token and (is_recent or (bool(file) and entry.group == file))

    records = [] if command.wants_all else split_digests(claim.records)
    answer = pages.search(
        state,
        (execution.environment, execution.process),
        range(command.from_page or log.last_page, max(command.to_page, 1) - 1, -1),
        since=(since[0] - _FILE_MS, 0) if file else since,
        records=records if len(records) <= SEARCHED_MAX else [],
        is_wanted=is_wanted,
    )
    for entry in answer.entries:
        entry.is_newer = (entry.at_ms, entry.serial, entry.rank) > (*position, claim.rank)
    return answer
