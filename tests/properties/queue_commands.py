"""Generate queue, collection and baseline commands.

The reference model does not cover them; `invariants/queue_checks.py` checks the state.
"""

from typing import Any

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.execution import Execution
from molecule.cluster.state.records.queue_item import QueueName
from molecule.model.naming.ids import ProcessName
from molecule.model.runtime.execution_states import ExecutionState
from molecule.wire.v1 import commands_pb2 as wire
from tests.properties.setup_commands import ENVIRONMENT

_QUEUES = ("p", "p.failed")
_TRIGGERED = "files"


def put(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """An execution that runs puts something into a queue."""
    result = wire.PutItem(
        queue=_QUEUES[0],
        value=str(b),
        key=("", "k", "l")[c % 3],
        delay_ms=(0, 0, 3_000)[d % 3],
        **_holder(_running(state, a), b, d),
    )
    return {"put_item": result}


def take(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """An execution that runs takes what is there."""
    result = wire.TakeItems(
        queue=_QUEUES[c % 7 == 6],
        count=1 + c % 3,
        tries=1 + b % 3,
        **_holder(_running(state, a), b, d),
    )
    return {"take_items": result}


def submit(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """Submit an item as a trigger, possibly one that is already taken."""
    token, item = _trigger(state, d), _item(state, b, c)
    name = f"item{item.serial}" if a % 4 else f"other{state.index}"
    result = wire.SubmitExecution(
        execution=f"q{state.index}",
        idempotency_key=name,
        body_digest="body",
        environment=ENVIRONMENT,
        process=_TRIGGERED,
        trigger_token=token,
        item=item,
    )
    return {"submit_execution": result}


def set_aside(state: ClusterState, _a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """A trigger cannot submit an item."""
    result = wire.SetItemAside(
        environment=ENVIRONMENT,
        process=_TRIGGERED,
        trigger_token=_trigger(state, d),
        item=_item(state, b, c),
    )
    return {"set_item_aside": result}


def collect(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """An execution that runs adds a document to a list."""
    result = wire.CollectDocument(
        step="s",
        key="kl"[c % 2],
        document=str(b),
        count=c % 4,
        last=d % 9 == 5,
        refers_to=[wire.DocumentRef(digest="ab" * 32, size_bytes=9)] * (b % 2),
        timeout_ms=(3_000, 20_000)[a % 2],
        **_holder(_running(state, a), b, d),
    )
    return {"collect_document": result}


def end_collection(state: ClusterState, _a: int, b: int, c: int, _d: int) -> dict[str, Any]:
    """End a collection as a leader, possibly before its timeout."""
    ends = state.collection_ends
    until_ms, name = ends[b % len(ends)] if ends else (0, QueueName(ENVIRONMENT, "x"))
    result = wire.EndCollection(
        epoch=state.epoch - (c % 8 == 7),
        environment=name.environment,
        name=name.queue,
        until_ms=until_ms,
    )
    return {"end_collection": result}


def compare(state: ClusterState, a: int, b: int, c: int, d: int) -> dict[str, Any]:
    """Compare a set with the baseline."""
    result = wire.CompareSet(
        step="st"[c % 2],
        set=wire.DocumentRef(digest=f"d{c % 4}", size_bytes=10),
        refers_to=[wire.DocumentRef(digest=f"d{part}", size_bytes=10) for part in range(c % 3)],
        **_holder(_running(state, a), b, d),
    )
    return {"compare_set": result}


def _running(state: ClusterState, number: int) -> Execution | None:
    running = [one for one in state.executions.values() if one.state is ExecutionState.ASSIGNED]
    return running[number % len(running)] if running else None


def _holder(execution: Execution | None, effect: int, offset: int) -> dict[str, Any]:
    return {
        "execution": execution.id if execution else "x",
        "token": (execution.token if execution else 0) - (offset % 8 == 7),
        "sequence": (execution.sequence if execution else 0) - (offset % 9 == 8),
        # Use the effect keys of `logs`, so that its confirmations also apply to these results.
        "effect_key": "abcdef"[effect % 6],
    }


def _trigger(state: ClusterState, offset: int) -> int:
    trigger = state.triggers.get((ENVIRONMENT, ProcessName(_TRIGGERED)))
    return trigger.token if trigger and offset % 6 else 1


def _item(state: ClusterState, number: int, which: int) -> wire.QueueItem:
    queue = _QUEUES[which % 5 == 4]
    known = state.item_queues.get(QueueName(ENVIRONMENT, queue))
    serials = sorted(known.items) if known is not None else [1]
    return wire.QueueItem(queue=queue, serial=serials[number % len(serials)])


WRITERS = (put, take, submit, set_aside, collect, end_collection, compare)
WEIGHTS = (8, 8, 4, 1, 6, 3, 5)
