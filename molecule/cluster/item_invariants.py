"""Check the invariants of queues, collections and subscriptions for `state_checks.py`."""

from collections import Counter
from collections.abc import Iterator

from molecule.cluster import audiences, gathered
from molecule.cluster.item import ItemQueue
from molecule.cluster.state import ClusterState


def broken(state: ClusterState) -> Iterator[str]:
    """Yield violations: queue indexes, taken items and sizes must match a recount."""
    count: Counter[str] = Counter()
    held = []
    for name, queue in state.item_queues.items():
        if not queue.items:
            yield f"the queue {name} is empty"
        first = ItemQueue()
        for serial in sorted(queue.items):
            first.add(queue.items[serial])
            count[name.environment] += queue.items[serial].size_bytes
        if first != queue:
            yield f"available items of {name}: indexed {queue.ready}, recounted {first.ready}"
        held += [(one.holder, one.serial) for one in queue.items.values() if one.holder]
    known_of = [
        (execution.id, serial)
        for execution in state.executions.values()
        for serial in (execution.progress.items if execution.progress else ())
    ]
    if sorted(held) != sorted(known_of):
        yield (
            f"items listed by executions and taken items differ: {sorted(known_of)}, {sorted(held)}"
        )
    if count != state.items_bytes:
        yield f"bytes of queues: counted {state.items_bytes}, recounted {count}"
    if state.audiences != audiences.of_all(state):
        yield f"subscribers: indexed {state.audiences}, recounted {audiences.of_all(state)}"
    collected = sorted(name for name in state.item_queues if gathered.is_one(name))
    if collected != sorted(state.collections):
        yield (
            f"collection queues and collections differ: {collected}, {sorted(state.collections)}"
        )
    ends = sorted((one.until_ms, name) for name, one in state.collections.items())
    if ends != state.collection_ends:
        yield f"collection timeouts: indexed {state.collection_ends}, recounted {ends}"
