"""Build the initial state of an attempt from the node's order to run it."""

import hashlib
import time
from collections.abc import Callable
from typing import Final

from molecule.component.contract import Lineage
from molecule.definition.resources.build_results import RunnableProcess
from molecule.engine.checkpoints import positions
from molecule.engine.protocol.events import OpenIntent, Started
from molecule.engine.state.run_state import ExecutionFacts
from molecule.model.errors import MoleculeError
from molecule.model.naming import part_ids
from molecule.model.naming.ids import Digest, EffectKey, ExecutionId
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.node_client import assignment_client
from molecule.worker.node_client.assignment_client import AssignmentClient
from molecule.worker.steps.record_reader import RecordReader

_SHARED_INTENTS_RULES: Final = 13
"""An older node would take the intent of several documents for that of the first one."""


def execution_facts(
    order: w.RunExecution, *, settle_ms: int, keeps_failures: bool = False
) -> ExecutionFacts:
    """Return the execution's ids, submission time and other data that every attempt shares.

    `settle_ms` is the cluster's lease duration plus its safety margin.
    """
    # Each access to a protobuf field builds a new object.
    execution, is_stored, batches = order.execution, not order.is_volatile, order.batches
    origin = order.origin or execution
    parent = part_ids.parent_of(execution)
    return ExecutionFacts(
        ExecutionId(execution),
        ExecutionId(origin),
        order.submitted_at_ms,
        int.from_bytes(hashlib.sha256(origin.encode()).digest()[:6]),
        settle_ms,
        order.begins_at if parent is None else "",
        part_of=parent,
        part_step=order.begins_at,
        spreads=parent is None,
        assume=order.assume,
        skipped=frozenset(order.skipped),
        is_replaced=order.is_replaced,
        primary_lost_at_ms=order.primary_lost_at_ms,
        restored_at_ms=order.restored_at_ms,
        has_new_keys=order.has_new_keys,
        keys_lost_at_ms=order.keys_lost_at_ms,
        doubts_unknown_keys=order.doubts_unknown_keys,
        reconciled_keys=frozenset(order.reconciled_keys),
        waits_for_targets=order.waits_for_targets,
        batches=batches,
        batches_loops=batches and order.rules >= positions.LOOP_BATCH_RULES,
        shares_intents=order.rules >= _SHARED_INTENTS_RULES,
        batches_dead_letters=is_stored,
        has_key_sets=batches,
        input_ms=(order.input_ms or order.submitted_at_ms) if is_stored else 0,
        digests_reads=is_stored,
        keeps_failures=keeps_failures,
        keeps_journal=is_stored,
        reports_deliveries=is_stored,
        inherits_keys=is_stored,
        keeps_decisions=True,
        checks_rows=is_stored,
        marks_running=is_stored,
        counted_writes=dict(order.counted_writes) if order.has_counted_writes else None,
        keeps_resume_point=keeps_failures and batches and parent is None,
    )


def lineage(order: w.RunExecution) -> Lineage:
    """Return the lineage of an attempt that has sent no request yet."""
    origin = order.origin or order.execution
    is_redrive = order.begins_at and part_ids.parent_of(order.execution) is None
    is_first = origin == order.execution and order.attempt <= 1 and not order.assume
    has_run = order.may_repeat or bool(order.position) or order.HasField("position_ref")
    redrive = order.execution if is_redrive else ""
    return Lineage(origin, redrive, has_run or not is_first, order.execution, order.token)


def start_clock(cluster_time_ms: int) -> Callable[[], int]:
    """Return a monotonic clock, in milliseconds, that starts at `cluster_time_ms`."""
    started_s = time.monotonic()
    return lambda: cluster_time_ms + int((time.monotonic() - started_s) * 1_000)


async def started_event(
    order: w.RunExecution,
    process: RunnableProcess,
    node: AssignmentClient,
    record_reader: RecordReader,
    now_ms: Callable[[], int],
) -> Started:
    """Return the `Started` event: input, last checkpoint, open intents and signals.

    Payloads that the order only refers to are fetched. Raises `MoleculeError` if one is missing or
    corrupt.
    """
    input_content = order.input or await _content(
        node, order.input_ref, order.HasField("input_ref")
    )
    position = order.position or await _content(
        node, order.position_ref, order.HasField("position_ref")
    )
    blobs: dict[Digest, bytes] = {}
    for digest in positions.references(position) if position else ():
        content = await node.fetch(c.DocumentRef(digest=digest))
        if hashlib.sha256(content).hexdigest() != digest:
            raise MoleculeError(
                f"the document {digest} is corrupt: its content does not match its digest"
            )
        blobs[digest] = content
    return Started(
        at_ms=now_ms(),
        documents=assignment_client.decode(input_content),
        position=position,
        blobs=blobs,
        parts=await record_reader.reread(process, position, blobs),
        sequence=order.sequence,
        open_intents=tuple(
            OpenIntent(
                EffectKey(entry.intent.effect_key),
                entry.intent.step,
                entry.resolution,
                entry.result.decode(),
            )
            for entry in order.open_intents
            if entry.intent.effect == "once"
        ),
        deadline_in_ms=order.deadline_in_ms,
        is_cancelled=order.cancelled,
        may_repeat=order.may_repeat,
        signals=tuple([await node.signal(entry) for entry in order.signals]),
    )


async def _content(node: AssignmentClient, reference: c.Payload, is_set: bool) -> bytes:  # noqa: FBT001
    if not is_set:
        return b""
    if reference.WhichOneof("body") == "inline":
        return reference.inline
    return await node.fetch(reference.stored)
