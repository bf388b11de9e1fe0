"""Remember the idempotency keys of finished executions for each process's dedup window.

The number of keys in memory is limited, and `stored_keys.py` keeps the others. A timestamped key is
not stored, but rejected once it may have been forgotten.

Invariant: a remembered key always returns the original execution, and a forgotten timestamped key
is never accepted as new.
"""

from collections import OrderedDict
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.data import diff_baselines
from molecule.cluster.rules.executions import (
    child_executions,
    event_reruns,
    held_resources,
    stored_keys,
)
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName, Version
from molecule.cluster.state.entry_changes import Changes, DirtyMarks
from molecule.cluster.state.execution import EndedExecution, Execution
from molecule.cluster.state.replicated_limits import KEY_AHEAD_MS_MAX
from molecule.model.naming import part_ids
from molecule.model.naming.idempotency_keys import (
    batch_item,
    created_at_ms,
    erased_form,
    key_or_batch_created_at_ms,
)
from molecule.model.naming.ids import ExecutionId, ProcessName

_EXPIRED_PER_ENTRY: Final = 64
"""How many expired dedup records one log entry may remove. Each command in the entry adds two more,
so that removal keeps up with submissions.
"""


def window_ms(state: ClusterState, version: Version) -> int:
    """Return how long this version's idempotency keys are remembered after completion."""
    return version.dedup_window_ms or state.bounds.dedup_window_ms


def key_created_ms(state: ClusterState, key: str) -> int | None:
    """Return the timestamp in an idempotency key, or None if it has none."""
    if state.rules_version < replay_table.BATCH_KEY_TIME:
        return created_at_ms(key)
    return key_or_batch_created_at_ms(key)


def is_too_old(
    state: ClusterState, name: DeploymentName, version: Version, key: str, created_ms: int
) -> bool:
    """Return whether an idempotency key is so old that it may have been used and forgotten."""
    if (
        state.rules_version >= replay_table.KEYS_BEFORE_RESTORE
        and created_ms <= state.generation.restored_at_ms
    ):
        return True
    is_expired = created_ms <= state.time_ms - window_ms(state, version)
    item = batch_item(key)
    if item is None:
        return is_expired or created_ms <= state.keys_forgotten.get(name, 0)
    # Submitting a long batch may take longer than the window.
    is_continued = f"{key.rpartition('/')[0]}/{item.position - 1}" in state.keys
    return item <= state.batches_forgotten.get(name, (0, 0)) or (is_expired and not is_continued)


def remember(state: ClusterState, execution: Execution, version: Version, changes: Changes) -> None:
    """Store the record that lets a finished execution's idempotency key be recognised later.

    First commit or release the execution's key claims, queue items and `diff` baselines.
    """
    is_part = part_ids.parent_of(execution.id) is not None
    progress = execution.progress
    held_resources.finish(state, execution, changes)
    if progress is not None and progress.compared:
        diff_baselines.finish(state, execution, changes)
    original = event_reruns.on_finished(state, execution, changes)
    if original is not None and original.id not in state.stragglers:
        _restart_window(state, changes.dirty, original)
    state.serial_last += 1
    changes.dirty.mark("ended", execution.id)
    signals = execution.signals
    put(
        state,
        EndedExecution(
            execution.id,
            execution.state,
            execution.environment,
            execution.process,
            child_executions.WINDOW_MS if is_part else version.dedup_window_ms,
            execution.idempotency_key,
            execution.body_digest,
            execution.token,
            execution.token_ended,
            state.time_ms,
            state.serial_last,
            signals=tuple(signal.body_digest for signal in signals.values()) if signals else (),
            rerun=event_reruns.first_status(state, execution),
            key_kept_ms=execution.key_kept_ms,
        ),
    )


def put(state: ClusterState, ended: EndedExecution) -> None:
    """Add a finished execution's dedup record to the state and to the expiry index.

    Records must be added in completion order.
    """
    state.ended[ended.id] = ended
    if ended.window_ms not in state.windows:
        state.windows[ended.window_ms] = OrderedDict()
    state.windows[ended.window_ms][ended.id] = None


def renew(state: ClusterState, execution: ExecutionId, changes: Changes) -> None:
    """Restart the dedup window of an idempotency key that a trigger submitted again.

    Some sources do not record what was consumed, so without this every event would run again after
    each window. To avoid a row write per resubmission, the window restarts at most once per half
    window.
    """
    ended = stored_keys.find(state, execution)
    # Do not renew a straggler: stragglers are ordered by when they finished.
    if (
        ended is None
        or execution in state.stragglers
        or state.rules_version < replay_table.KEY_RENEWAL
    ):
        return
    window = ended.window_ms
    if state.time_ms - ended.ended_at_ms <= (window or state.bounds.dedup_window_ms) // 2:
        return
    _restart_window(state, changes.dirty, ended)


def erase_key(state: ClusterState, execution: ExecutionId, changes: Changes) -> None:
    """Replace a finished execution's idempotency key by a digest, which still detects a repeat."""
    ended = stored_keys.find(state, execution)
    if ended is None or ended.is_erased:
        return
    if execution not in state.ended:
        stored_keys.update(state, ended._replace(is_erased=True), changes.dirty)
        return
    digest = erased_form(ended.idempotency_key)
    if digest in state.keys:
        digest = ended.idempotency_key  # A caller has used that digest as a key of its own.
    changes.dirty.mark("ended", execution)
    del state.keys[ended.idempotency_key]
    state.keys[digest] = execution
    state.keys.erased[digest] = None
    state.ended[execution] = ended._replace(idempotency_key=digest, is_erased=True)


def _restart_window(state: ClusterState, dirty: DirtyMarks, ended: EndedExecution) -> None:
    if ended.id not in state.ended:
        stored_keys.update(state, ended._replace(ended_at_ms=state.time_ms), dirty)
        return
    dirty.mark("ended", ended.id)
    state.serial_last += 1
    del state.ended[ended.id]
    del state.windows[ended.window_ms][ended.id]
    put(state, ended._replace(ended_at_ms=state.time_ms, serial=state.serial_last))


def expire(state: ClusterState, dirty: DirtyMarks, *, commands_now: int) -> None:
    """Remove from memory a batch of keys whose window has passed, or that are too many."""
    left = 2 * commands_now + _EXPIRED_PER_ENTRY
    # Sort so that every replica removes the same keys, whatever its dictionary order.
    for window in sorted(state.windows):
        window_ids = state.windows[window]
        allowed_ms = window or state.bounds.dedup_window_ms
        while window_ids and left:
            oldest = state.ended[next(iter(window_ids))]
            if oldest.ended_at_ms + allowed_ms >= state.time_ms or not _try_remove(
                state, dirty, oldest
            ):
                break
            left -= 1
        if not window_ids:
            del state.windows[window]
    while left and len(state.ended) > state.bounds.dedup_keys_max:
        if not _try_remove(state, dirty, next(iter(state.ended.values()))):
            return
        left -= 1


def _try_remove(state: ClusterState, dirty: DirtyMarks, oldest: EndedExecution) -> bool:
    created_ms = key_created_ms(state, oldest.idempotency_key) or 0
    if created_ms > state.time_ms + KEY_AHEAD_MS_MAX and batch_item(oldest.idempotency_key):
        created_ms = 0  # a stored key of a batch may have any timestamp
    # Removing a future-dated key would make all keys created before then count as too old.
    if created_ms > state.time_ms:
        return False
    if oldest.rerun == event_reruns.RUNNING and oldest.id not in state.stragglers:
        # The key must outlive the rerun, or the event could be processed a second time.
        _restart_window(state, dirty, oldest)
        return True
    dirty.mark("ended", oldest.id)
    del state.ended[oldest.id]
    window_ids = state.windows[oldest.window_ms]
    del window_ids[oldest.id]
    del state.keys[oldest.idempotency_key]
    state.keys.erased.pop(oldest.idempotency_key, None)
    if created_ms:
        _record_forgotten(state, dirty, oldest, created_ms)
    else:
        stored_keys.add(state, oldest)
    return True


def _record_forgotten(
    state: ClusterState, dirty: DirtyMarks, ended: EndedExecution, created_ms: int
) -> None:
    name = (ended.environment, ProcessName(ended.process))
    dirty.mark("forgotten", "/".join(name))
    forgotten_ms = state.keys_forgotten.setdefault(name, 0)
    item = batch_item(ended.idempotency_key)
    if item is None:
        state.keys_forgotten[name] = max(forgotten_ms, created_ms)
    else:
        state.batches_forgotten[name] = max(state.batches_forgotten.get(name, item), item)
