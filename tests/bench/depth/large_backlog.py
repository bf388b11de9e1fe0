"""Multiply the backlog in a stopped voter's state store, which is faster than submitting it."""

import random
from itertools import cycle, islice
from typing import Final

from molecule.cluster.snapshot import execution_rows, state_encoder
from molecule.model.naming.execution_ids import UNIQUE_BITS, make_id
from molecule.model.naming.idempotency_keys import make_key
from molecule.node.wiring.startup import restore_state_machine
from molecule.storage.row_types import Batch, SnapshotRow
from molecule.storage.state_store import StateStore

_BATCH: Final = 10_000


async def grow(store: StateStore, *, pending: int) -> None:
    """Copy the executions that wait for a concurrency key until `pending` executions exist.

    The copies have an input but no timeline.
    """
    state = (await restore_state_machine(store)).state
    waiting = [each for each in state.executions.values() if not each.ready_serial]
    inputs = await store.payloads([(each.id, "input") for each in waiting])
    templates = [(execution_rows.execution_row(each), inputs[each.id, "input"]) for each in waiting]
    copies = islice(cycle(templates), pending - len(state.executions))
    rng = random.Random(1)
    while part := list(islice(copies, _BATCH)):
        rows, payloads = [], []
        for row, payload in part:
            state.serial_last += 1
            row.accepted_serial = state.serial_last
            row.id = make_id(state.time_ms, state.serial_last % 2**UNIQUE_BITS)
            row.idempotency_key = make_key(state.time_ms, rng.randbytes(10))
            rows.append(SnapshotRow("executions", row.id.encode(), row.SerializeToString()))
            payloads.append(payload._replace(execution=row.id))
        state.totals["accepted"] += len(part)
        rows.append(SnapshotRow("header", b"", state_encoder.encode(state, "header", "")))
        store.stage(Batch(mark=store.mark, rows=tuple(rows), payloads=tuple(payloads)))
        await store.flush()
