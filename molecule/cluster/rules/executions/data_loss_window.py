"""Flag new executions that may already have run in the data-loss window of a restore.

Any input older than the restore may already have been processed: a redelivered message, a file that
is still there, a queue item, a dead letter or a manual retry. The restore also lost the idempotency
keys that would identify a retry. Input of unknown age is therefore treated the same way, for as
long as those keys would have been remembered.

Invariant: no `once` effect of such an execution is sent before the target system or an operator has
been asked whether it already happened.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from molecule.cluster.rules import replay_table
from molecule.cluster.rules.executions import child_executions, imported_executions, lost_keys
from molecule.cluster.state.cluster_state import ClusterState, Deployment, DeploymentName, Version
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.execution import Execution, ensure_progress
from molecule.cluster.state.records.queue_item import Item
from molecule.cluster.state.records.restore import VerifyPeriod
from molecule.cluster.state.replicated_limits import clamp_instant
from molecule.model.naming.execution_ids import created_at_ms
from molecule.model.naming.idempotency_keys import key_or_batch_created_at_ms
from molecule.model.naming.ids import Digest, ProcessName, VersionId
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions import version_traits
from molecule.wire.v1 import commands_pb2 as wire

FACT: Final[Mapping[str, str]] = {"older_than": "restore"}
"""The timeline event details that mark an execution whose input may predate a restore."""
LOST_DOCUMENT: Final = "no voter has the document"
"""The error message by which the state machine recognises a lost document. It must not change."""
LONG_AGO_MS: Final = 1
"""An arrival time that precedes any restore.

It is set when retrying or redriving an execution that may have run in a restore's data-loss window,
so that the new execution is treated with the same caution.
"""
_KEY_AHEAD_MS: Final = 5_000
"""A key whose timestamp is further ahead of cluster time comes from a wrong clock."""


def flag_submission(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution, item: Item | None
) -> bool:
    """Require verification of `once` effects if the input predates the restore.

    Return whether the execution was flagged.
    """
    restored_at_ms = state.generation.restored_at_ms
    if not restored_at_ms or _may_repeat(state, execution):
        return False
    origin_times_ms = (
        command.came_at_ms,
        created_at_ms(command.origin),
        created_at_ms(command.redrive.letter.execution),
        item.put_at_ms if item is not None else 0,
    )
    is_old = any(0 < (at_ms or 0) <= restored_at_ms for at_ms in origin_times_ms)
    if not is_old and not _dead_letter_predates_restore(state, command.redrive.letter.id):
        return False
    ensure_progress(execution).assume = "verify"
    return True


def flag_unknown_age(
    state: ClusterState, execution: Execution, command: wire.SubmitExecution, changes: Changes
) -> bool:
    """Require verification of `once` effects if the submission may repeat one that was lost.

    Return whether the execution was flagged.
    """
    if state.rules_version < replay_table.DATA_LOSS_WINDOW or not may_repeat_lost_submission(
        state, command
    ):
        return False
    ensure_progress(execution).assume = "verify"
    deployment = state.deployments[execution.environment, execution.process]
    period = deployment.verify_period
    if command.trigger_token and period is not None and not period.trigger_until_ms:
        until_ms = clamp_instant(state.time_ms + period.duration_ms)
        _set_period(state, deployment, replace(period, trigger_until_ms=until_ms), changes)
    return True


def may_repeat_lost_submission(state: ClusterState, command: wire.SubmitExecution) -> bool:
    """Return whether an external submission may repeat one from the data-loss window."""
    if not state.generation.restored_at_ms:
        return False
    process = ProcessName(command.process)
    deployment = state.deployments.get((command.environment, process))
    if deployment is None or deployment.repeats == state.generation.restored_at_ms:
        return False
    version = state.versions[process, VersionId(command.version) or deployment.version]
    is_verifying = _is_verifying(state, deployment, version, is_trigger=command.trigger_token != 0)
    if not (
        is_verifying
        or (command.key_kept_ms and lost_keys.may_lack_listener_key(state, deployment, command))
    ):
        return False
    # The restore also rolled back claims, baselines and cursors, whatever the key says.
    is_rolled_back = version_traits.SKIPS_SEEN_INPUT in version.traits
    is_rolled_back = is_rolled_back or lost_keys.keeps_position(state, version)
    return is_rolled_back or not _has_known_age(state, command)


def missing_keys(state: ClusterState, execution: Execution) -> tuple[int, bool]:
    """Return until when record keys may have been lost, or 0, and whether all keys are doubted.

    The latter holds for input from the verification period, and includes the keys from `diff`.
    """
    if not state.generation.number:
        return 0, False
    whole = child_executions.parent_or_self(state, execution)
    deployment = state.deployments.get((whole.environment, whole.process))
    # `verify` would find the first request, and so cancel the repeat that an operator asked for.
    if deployment is None or (whole.progress is not None and whole.progress.repeats_records):
        return 0, False
    lost_at_ms = deployment.keys_lost_at_ms
    if not lost_at_ms and _may_repeat(state, whole):
        return 0, False
    accepted_at_ms = min(whole.accepted_at_ms, created_at_ms(whole.origin) or whole.accepted_at_ms)
    version = state.versions[whole.process, whole.version]
    return lost_at_ms, accepted_at_ms < _verifies_keys_until_ms(state, deployment, version)


def _verifies_keys_until_ms(state: ClusterState, deployment: Deployment, version: Version) -> int:
    period = deployment.verify_period
    until_ms = 0
    if period is None:
        until_ms = _default_period_end_ms(state, version)
    elif period.duration_ms:
        until_ms = max(period.callers_until_ms, period.trigger_until_ms)
    # A process that reads its own source meets the lost records in its first run, however late.
    reads_again = version_traits.KEEPS_PROGRESS in version.traits and version.listener is None
    return max(until_ms, deployment.first_run_until_ms) if reads_again else until_ms


def _default_period_end_ms(state: ClusterState, version: Version) -> int:
    window_ms = version.dedup_window_ms or state.bounds.dedup_window_ms
    return state.generation.restored_at_ms + window_ms


def _has_known_age(state: ClusterState, command: wire.SubmitExecution) -> bool:
    if command.origin or command.HasField("redrive") or command.item.queue:
        return True
    if command.came_at_ms:
        # A sender's retry arrives with a new time, but with the same key or content.
        return command.names_event or not command.trigger_token
    created_ms = key_or_batch_created_at_ms(command.idempotency_key) or 0
    return state.generation.restored_at_ms < created_ms <= state.time_ms + _KEY_AHEAD_MS


def _is_verifying(
    state: ClusterState, deployment: Deployment, version: Version, *, is_trigger: bool
) -> bool:
    if deployment.held is not None and not deployment.held.trigger_only:
        return True
    period = deployment.verify_period
    if period is None:
        # The process was not in the backup, or its release recorded no window.
        return state.time_ms < _default_period_end_ms(state, version)
    until_ms = period.trigger_until_ms if is_trigger else period.callers_until_ms
    return state.time_ms < until_ms if until_ms else period.duration_ms > 0


def suspend_trigger_period(state: ClusterState, name: DeploymentName, changes: Changes) -> None:
    """Restart an unfinished verification period with the trigger's next submission.

    Call this when the trigger must stop reading, because old input may still be at its source.
    """
    deployment = state.deployments.get(name)
    period = deployment.verify_period if deployment is not None else None
    if deployment is not None and period is not None and state.time_ms < period.trigger_until_ms:
        _set_period(state, deployment, replace(period, trigger_until_ms=0), changes)


def _set_period(
    state: ClusterState, deployment: Deployment, period: VerifyPeriod, changes: Changes
) -> None:
    name = (deployment.environment, deployment.process)
    changes.dirty.mark("deployments", "/".join(name))
    state.deployments[name] = replace(deployment, verify_period=period)


def received_at_ms(state: ClusterState, sent_at_ms: int) -> int:
    """Return the enqueue time for another site's event, backdated if it predates the restore."""
    is_old = (
        state.rules_version >= replay_table.DATA_LOSS_WINDOW
        and 0 < sent_at_ms <= state.generation.restored_at_ms
    )
    return min(sent_at_ms, state.time_ms) if is_old else state.time_ms


def flag_item_consumer(state: ClusterState, execution: Execution, taken: Iterable[Item]) -> None:
    """Require verification of an execution's effects if it took items older than the restore."""
    restored_at_ms = state.generation.restored_at_ms
    is_old = restored_at_ms and any(item.put_at_ms <= restored_at_ms for item in taken)
    if is_old and not _may_repeat(state, execution):
        progress = ensure_progress(execution)
        progress.assume = progress.assume or "verify"


def flag_caller(state: ClusterState, caller: Execution, ended: Execution, changes: Changes) -> None:
    """Require verification of a caller's effects if its callee may have run before a restore.

    The callee is `ended`, the finished execution that the caller waited for.
    """
    progress = ended.progress
    if progress is not None and progress.assume and not _may_repeat(state, caller):
        changes.touch(caller)
        ensure_progress(caller).assume = ensure_progress(caller).assume or "verify"


def put_at_ms(state: ClusterState, execution: Execution) -> int:
    """Return the enqueue time for a queue item that this execution adds.

    If the execution may already have run in the data-loss window, the time is backdated to the
    restore. The effects of the item's consumer are then verified too.
    """
    is_assumed = execution.progress is not None and execution.progress.assume
    return min(state.time_ms, state.generation.restored_at_ms) if is_assumed else state.time_ms


def has_new_keys(state: ClusterState, execution: Execution) -> bool:
    """Return whether a lost run may have processed this input under other generated effect keys.

    An execution from the backup keeps its keys, but another may have taken its queue items.
    """
    progress = execution.progress
    if progress is None or not progress.assume:
        return False
    origin = execution.origin or execution.id
    if imported_executions.may_have_duplicate(state, origin):
        return True
    started_ms = execution.accepted_at_ms if origin == execution.id else created_at_ms(origin)
    return (
        bool(progress.items) or started_ms is None or started_ms >= state.generation.restored_at_ms
    )


def primary_lost_at_ms(state: ClusterState) -> int:
    """Return the last contact before a promotion without protected mode, or 0."""
    promotion = state.generation.promotion
    return 0 if promotion is None or promotion.is_protected else promotion.last_contact_ms


def may_be_lost(state: ClusterState, digest: str) -> bool:
    """Return whether a document's only copies may have been lost with an earlier generation."""
    use = state.documents.get(Digest(digest))
    return use is not None and use.since_index < state.generation.from_index


def lacks_documents(state: ClusterState, execution: Execution, end: wire.EndAttempt) -> bool:
    """Return whether an attempt was aborted because a document never reached the standby."""
    generation = state.generation
    if generation.promotion is None or execution.accepted_at_ms > generation.from_ms:
        return False
    is_aborted = LOST_DOCUMENT in end.error and not end.step
    return is_aborted and end.state != ExecutionState.IN_DOUBT


def _may_repeat(state: ClusterState, execution: Execution) -> bool:
    """Return whether an operator allowed this process to repeat effects after the restore."""
    deployment = state.deployments.get((execution.environment, execution.process))
    return deployment is not None and deployment.repeats == state.generation.restored_at_ms


def _dead_letter_predates_restore(state: ClusterState, letter: str) -> bool:
    """Return whether a dead letter is from the previous generation.

    This uses the dead letter's id, because an unreadable trigger record has no execution.
    """
    index = letter.partition(".")[0]
    return bool(index) and int(index) <= state.generation.restored_index
