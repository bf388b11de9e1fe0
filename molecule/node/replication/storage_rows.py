"""Convert the changes made by a log entry into rows for the state store."""

from base64 import b64encode
from collections.abc import Iterable, Iterator

import orjson

from molecule.cluster.state import entry_changes as cluster
from molecule.model.encoding import dead_letter_origin
from molecule.model.records import balance_sheets, tally
from molecule.storage import erasure_queries
from molecule.storage import row_types as storage
from molecule.wire.v1 import commands_pb2 as c


def entry_batch(changes: cluster.Changes) -> storage.Batch:
    """Return the timeline, history, payload and dead letter rows that one entry produced."""
    return storage.Batch(
        events=changes.timeline,
        history=tuple(map(_history_row, changes.history)),
        postings=changes.postings,
        log_index=changes.index,
        payloads=tuple(map(_payload_row, changes.payloads)),
        dead_letters=tuple(map(_dead_letter_row, changes.dead_letters)),
        letters_gone=tuple(changes.purged_dead_letters),
        erased=changes.erased_executions,
        rewritten=tuple(_rewritten_rows(changes.rewrites)) if changes.rewrites else (),
        audit_records=tuple(changes.audit_records),
        journal=changes.journal,
        journal_edits=changes.journal_edits,
        handovers=changes.handovers,
        audit_expired=changes.audit_expired,
    )


def snapshot_batch(dirty: cluster.DirtyRows) -> storage.Batch:
    """Return the rows of the changed state objects, which complete a snapshot at their index."""
    return storage.Batch(
        mark=storage.Mark(dirty.index, dirty.term, dirty.rolling_hash),
        rows=tuple(
            storage.SnapshotRow(table, key.encode(), value) for table, key, value in dirty.rows
        ),
    )


def _history_row(row: cluster.HistoryRow) -> storage.HistoryRow:
    track = row.view.get("track")
    view = {**row.view, tally.FIELD: b64encode(row.tally).decode()} if row.tally else row.view
    return storage.HistoryRow(
        row.execution,
        row.process,
        row.environment,
        str(row.state),
        row.accepted_at_ms,
        row.ended_at_ms,
        row.index,
        (tuple(sorted(track.items())) if track else ())
        + erasure_queries.links(row.view)
        + _balance_key(row),
        orjson.dumps(view),
    )


def _balance_key(row: cluster.HistoryRow) -> tuple[tuple[str, str], ...]:
    """Return the search key by which an operator finds an unexplained difference."""
    lines = balance_sheets.lines_of(row.tally, row.state, is_repeat=False)
    return (("balance", "unexplained"),) if lines[balance_sheets.TOTAL].get("unexplained") else ()


def _payload_row(row: cluster.PayloadRow) -> storage.PayloadRow:
    # An execution has several of these rows, so the Python constructor is avoided.
    return tuple.__new__(storage.PayloadRow, row[:2] + _payload_columns(row.payload))


def _dead_letter_row(row: cluster.DeadLetterRow) -> storage.DeadLetterRow:
    payload = c.Payload.FromString(row.payload) if row.payload else None
    inline, digest, size = _payload_columns(payload)
    return storage.DeadLetterRow(
        log_index=row.index,
        position=row.number,
        at_ms=row.at_ms,
        process=row.process,
        environment=row.environment,
        execution=row.execution or row.group,
        document=row.document,
        step=dead_letter_origin.encode_origin(row.stood_at, row.step),
        error_class=row.error_class,
        error_code=row.error_code,
        error=row.error,
        inline=inline,
        digest=digest,
        size_bytes=size,
    )


def _rewritten_rows(commands: Iterable[c.EraseData]) -> Iterator[storage.RewrittenRow]:
    for command in commands:
        for execution in command.rewritten_executions:
            yield from _execution_rows(execution, command.environment)
        for letter in command.rewritten_letters:
            content = letter.content
            yield storage.DeadLetterRow(
                *(letter.index, letter.number, letter.at_ms),
                *(letter.process, command.environment, letter.execution, content.document),
                dead_letter_origin.encode_origin(content.stood_at, content.step),
                *(content.error_class, content.error_code, content.error),
                *_payload_columns(content.payload),
            )


def _execution_rows(new: c.RewrittenExecution, environment: str) -> Iterator[storage.RewrittenRow]:
    name, history = new.execution, new.history
    for slot in new.slots:
        if slot.HasField("payload"):
            yield storage.PayloadRow(name, slot.name, *_payload_columns(slot.payload))
    for fact in new.facts:
        yield storage.FactRow(name, fact.index, fact.number, fact.name, fact.text)
    if history.view:
        yield storage.HistoryRow(
            *(name, history.process, environment, history.state),
            *(history.accepted_at_ms, history.ended_at_ms, history.index),
            tuple(zip(history.track_names, history.track_values, strict=True)),
            history.view,
        )


def _payload_columns(payload: c.Payload | None) -> tuple[bytes | None, str | None, int]:
    if payload is None:
        return None, None, 0
    if payload.HasField("stored"):
        return None, payload.stored.digest, payload.stored.size_bytes
    inline = payload.inline
    return inline, None, len(inline)
