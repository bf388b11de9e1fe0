"""Name every rule that has changed since the first release, with the rules version that added it.

A log entry is applied under the rules version that its state had at the time, and a running
cluster has all of these. The conditions exist only so that an old journal or archived log replays
to exactly the state and outcomes that it had when it was written.

Invariant: no value changes, and only `molecule.cluster` compares a rules version with one.
"""

from typing import Final

from molecule.cluster.state.cluster_state import ClusterState

FIRST_RELEASE: Final = 5
"""The rules version of release 0.1.0. No log has an earlier one."""
FIRST_UPGRADE: Final = 6
"""The only rules version that the command `finalize_upgrade` activates."""

# ---- Release 0.2.0

ABANDONED_IN_FLIGHT: Final = 6
"""A request that an operator has abandoned counts as possibly in flight."""
CANCEL_ONCE: Final = 6
"""A second cancellation does not interrupt a running compensation."""
COMPENSATED_CANCEL: Final = 6
"""A cancelled execution is always compensated, so no wait or in-doubt effect blocks it forever."""
COMPENSATED_REPLACE: Final = 6
"""An execution that `overlap: replace` cancels is compensated."""
DOUBLE_QUEUE_LIMITS: Final = 6
"""The queue limits are doubled for an execution that has taken queue items itself."""
EARLIER_DEADLINE: Final = 6
"""A deployment's next time-of-day deadline may move earlier."""
FORGOTTEN_NODES: Final = 6
"""The leader forgets short-lived nodes without banning them."""
KEY_RENEWAL: Final = 6
"""A trigger's resubmission restarts the dedup window of its idempotency key."""
LAST_DOCUMENT_EXEMPT: Final = 6
"""The document that completes a `collect` list is exempt from the queue limits."""
MONOTONIC_GROUP_NAME: Final = 6
"""A delayed command cannot overwrite the `name` of an event group, which may hold a position."""
OPERATOR_CONTROLS: Final = 6
"""Pauses have modes, and changes have a history."""
OWN_CLAIMS: Final = 6
"""An execution does not wait for a claim that it holds itself."""
REFERENCE_INDEX: Final = 6
"""A document records the log index since which it is referenced."""
RESERVED_ID_CHARACTERS: Final = 6
"""An execution ID is rejected if it could collide with a part's ID or another owner of payloads."""
RESET_WHILE_PAUSED: Final = 6
"""`reset` also takes effect on a connection that stays paused."""
SHARED_CLAIMS: Final = 6
"""Concurrent retries of the same execution share a claim."""
STRAGGLER_ORDER: Final = 6
"""A lost node's stragglers are released by finish time and fencing token, not in table order."""
UNANSWERED_IN_FLIGHT: Final = 6
"""An in-doubt request counts as in flight even after its owner has ended the attempt."""
UNIQUE_PART_KEYS: Final = 6
"""A part never shares an idempotency key with another execution."""
UNRECORDED_REQUESTS: Final = 6
"""The state stores whether an attempt may have sent requests after its last checkpoint."""
UNREGISTERED_DEATHS: Final = 6
"""The death of a node process that had not registered yet is remembered."""

# ---- Release 0.3.0

REPLACES_NOT_DEPLOYED: Final = 7
"""An activation can require that its process is not deployed."""
RETAINED_ENVIRONMENT: Final = 7
"""Every retained execution records its environment."""
WAITING_STEP: Final = 7
"""A `waiting` event names its step."""

# ---- Release 0.4.0

BATCH_KEY_TIME: Final = 8
"""The key of a batch's item has the timestamp of the batch."""
BLOCKED_ORDERING_KEY: Final = 8
"""A trigger's executions block their ordering key for others."""
DATA_LOSS_WINDOW: Final = 8
"""After a restore, the effects of input of unknown age are verified."""
EXCLUSIVE_RETRIES: Final = 8
"""A retry or redrive is rejected while a conflicting one is unfinished."""
KEYS_BEFORE_RESTORE: Final = 8
"""Keys from before a restore are rejected also for processes that the restore has lost."""
RETENTION_POLICIES: Final = 8
"""Retention policies, legal holds and erasure exist, with the links between executions."""
STRAGGLER_RESOURCES: Final = 8
"""A straggler keeps its items and claims."""
UNREACHABLE_FAILOVERS: Final = 8
"""Failover reports include the executions that leave an unreachable node."""

# ---- Release 0.5.0

ADDED_TRAITS: Final = 9
"""A stored version that has traits can gain more."""
BALANCES: Final = 9
"""Tallies are posted to daily balances."""
DEAD_LETTER_BATCHES: Final = 9
"""One dead letter can hold a batch of documents."""
DOUBT_ERROR_CODE: Final = 9
"""The event of an in-doubt execution has its error code."""
RECORD_JOURNALS: Final = 9
"""Executions have record journals, which link to the items that their effects add."""
REOPENED_EFFECTS: Final = 9
"""A restore reopens the effects that were recorded as not sent."""
SPECULATIVE_READS: Final = 9
"""A process that only reads may run before its submission is committed."""

# ---- Release 0.6.0

KEPT_CLAIMS: Final = 10
"""Delivered rows keep their claims after a failure."""
MISSING_FIELDS: Final = 10
"""The view of an execution has its missing fields."""
PROTECTED_INPUT: Final = 10
"""In protected mode, a source releases its input only after the standby has stored it."""
REPAIRS: Final = 10
"""Failures stay open until a repair closes them."""
REPLICATED_ROWS: Final = 10
"""Replications output rows. Their triggers restart when this version is activated."""
RESERVED_SLOTS: Final = 10
"""Some of a node's slots are reserved."""
VERSION_NUMBERS: Final = 10
"""The number of a version is stored instead of counted."""

# ---- Release 0.7.0

AWAITED_RECORDS: Final = 11
"""An awaited `dispatch` is tied to its record."""
CROWDED_CLAIMS: Final = 11
"""Claims leave room for others when the table is crowded."""
DIFF_READ_INDEX: Final = 11
"""A comparison records the log index at which it read its baseline."""
EXTENDED_SLOTS: Final = 11
"""The holder of a connection's concurrency slot can extend it."""
KEYED_STORE: Final = 11
"""Keys are kept in the keyed store on disk, which limits their number."""
MOVED_BOOKMARKS: Final = 11
"""Saving a bookmark is recorded with its execution."""
RECORD_TURNS: Final = 11
"""Executions with the same record, or of the same load, take turns."""
TRIGGER_POSITIONS: Final = 11
"""A trigger can be given its first position, and is held while that is undecided."""
WRITE_LOG: Final = 11
"""Keyed writes are logged with the age of their data."""

# ---- Release 0.8.0

ANSWERED_RESULTS: Final = 12
"""The result that an operator gives for an effect is stored with its record."""
BAD_RECORD_NOTIFICATIONS: Final = 12
"""The input that a trigger stores as dead letters causes a notification."""
FORGOTTEN_WATERMARKS: Final = 12
"""A trigger that returns to a cluster can start from now."""
HELD_DEPLOYED_TRIGGERS: Final = 12
"""A deployed trigger is held when its position becomes undecided."""
KEY_REMOVALS: Final = 12
"""A key table records when it has lost a key."""
LOST_KEYS: Final = 12
"""A deployment remembers that a restore may have lost its record keys."""
MISTAKE_WARNINGS: Final = 12
"""The view of an execution has the mistakes that its tally has counted."""
PASSED_TURNS: Final = 12
"""Lists wait for earlier records, and a stopped execution passes its turn on."""
PAUSE_RECORDS: Final = 12
"""A site records who has paused or resumed something."""
REQUEST_RERUNS: Final = 12
"""A failed request can be sent again, unless a successor or a `dispatch` rules that out."""

# ---- Values and fields of commands

LISTENER_REPLIES: Final = {"empty": 12}
LISTENER_AUTH_KINDS: Final = {"oidc": 7, "mtls": 7, "shared_token": 12}

FIELDS: Final[dict[str, int]] = {
    "ActivateVersion.reason": 6,
    "Awaited.notify": 6,
    "Deadline.notify": 6,
    "DrainNode.reason": 6,
    "Listener.rate_each": 6,
    "Listener.rate_limit": 6,
    "Listener.rate_per_ms": 6,
    "PauseProcess.cancel": 6,
    "PauseProcess.mode": 6,
    "RecordGroup.fired": 6,
    "RegisterNode.follows": 6,
    "SubmitExecution.came_at_ms": 6,
    "SubmitExecution.names_event": 6,
    "SubmitExecution.trace": 6,
    "UndrainNode.reason": 6,
    "AdmitNode.certificate_from_ms": 7,
    "EndAttempt.samples": 7,
    "EndAttempt.sent_to": 7,
    "Listener.body": 7,
    "Listener.via_hub": 7,
    "PutEnvironment.drivers": 7,
    "RecordCheckpoint.samples": 7,
    "RecordCheckpoint.sent_to": 7,
    "Redrive.unless_superseded": 7,
    "RegisterNode.installed": 7,
    "RegisterNode.witness": 7,
    "SubmitExecution.rerun_failed_before_ms": 7,
    "VersionOptions.fast_failover": 7,
    "VersionOptions.pure": 7,
    "VersionOptions.requires": 7,
    "VolatileRecord.sent_to": 7,
    "CollectDocument.refers_to": 8,
    "CompareSet.refers_to": 8,
    "DeleteCredential.unaffected": 8,
    "EndAttempt.caught_errors": 8,
    "EndAttempt.resume_point": 8,
    "EndAttempt.rows": 8,
    "PurgeEnded.versions": 8,
    "RecordBackup.key_id": 8,
    "RecordCheckpoint.approvals": 8,
    "RecordCheckpoint.caught_errors": 8,
    "RecordCheckpoint.counts_signals": 8,
    "ReleaseProcess.verify_for_ms": 8,
    "SetCredential.unaffected": 8,
    "SubmitExecution.resume": 8,
    "SubmitExecution.token_owner": 8,
    "VersionOptions.traits": 8,
    "VolatileRecord.caught_errors": 8,
    "Answer.occurrence": 9,
    "ClaimKey.checked_serial": 9,
    "DeadLetter.count": 9,
    "DeadLetter.keys": 9,
    "Deadline.every_ms": 9,
    "EndAttempt.held_back": 9,
    "EndAttempt.journal": 9,
    "EndAttempt.tally": 9,
    "EraseData.batches": 9,
    "EraseData.rewritten_executions": 9,
    "EraseData.rewritten_letters": 9,
    "EraseData.seen_index": 9,
    "Payload.uploads": 9,
    "RecordCheckpoint.journal": 9,
    "RecordCheckpoint.tally": 9,
    "RecordGroup.is_conditional": 9,
    "RecordGroup.required_keys": 9,
    "RegisterNode.location": 9,
    "SubmitExecution.more_items": 9,
    "SubmitExecution.next_through": 9,
    "SubmitExecution.running_since_ms": 9,
    "UseTable.more": 9,
    "UseTable.more_keys": 9,
    "VolatileRecord.tally": 9,
    "ClaimKeySet.effects": 10,
    "ClaimKeySet.serial": 10,
    "CollectDocument.tags": 10,
    "CompareSet.has_target": 10,
    "CompareSet.name": 10,
    "CompareSet.names_in_use": 10,
    "CompareSet.source": 10,
    "CompareSet.stage": 10,
    "EndAttempt.partial_delivery": 10,
    "HeldBack.undelivered": 10,
    "LetterRef.failed_documents": 10,
    "Listener.cors": 10,
    "Listener.slash_parameters": 10,
    "PutEnvironment.failure_routes": 10,
    "PutEnvironment.unaffected": 10,
    "PutItem.tags": 10,
    "RecordCalls.outage": 10,
    "RecordCheckpoint.partial_delivery": 10,
    "SendSiteEvent.tags": 10,
    "SiteEvent.tags": 10,
    "SubmitExecution.has_waiting_caller": 10,
    "SubmitExecution.imported": 10,
    "SubmitExecution.repair": 10,
    "TableChange.tags": 10,
    "Bounds.stored_keys_max": 11,
    "CompareSet.is_indexed": 11,
    "ConfirmEffects.records": 11,
    "DispatchExecution.record": 11,
    "EndAttempt.writes": 11,
    "EraseData.links": 11,
    "EraseData.record_results": 11,
    "ImportedExecution.has_logged_writes": 11,
    "Intent.record": 11,
    "RecordCalls.logged_in": 11,
    "RecordCheckpoint.writes": 11,
    "Repair.age": 11,
    "Repair.repeats_records": 11,
    "Repair.runs_next": 11,
    "StepRecord.read_digest": 11,
    "SubmitExecution.file_modified_ms": 11,
    "SubmitExecution.key_kept_ms": 11,
    "Answer.result": 12,
    "ClaimWrites.skips_search": 12,
    "ClaimWrites.versions": 12,
    "Command.id": 12,
    "ErasedLink.is_history": 12,
    "Listener.token_in": 12,
    "RecordIntents.extends": 12,
    "ReleaseProcess.trusts_keys": 12,
    "ReportNodeDeath.is_damaged": 12,
    "SubmitExecution.file_name_digest": 12,
    "SubmitExecution.reruns_at_once": 12,
    "WriteEntry.due_ms": 12,
    "WriteEntry.unwritten_versions": 12,
}
"""The fields, as `Message.field`, that are cleared from a command under an earlier version."""


# ---- Stored data that is older than a rule


def has_logged_writes(state: ClusterState, accepted_at_ms: int) -> bool:
    """Return whether the write log existed when an execution was accepted."""
    since_ms = _active_since_ms(state, WRITE_LOG)
    return since_ms is not None and since_ms <= accepted_at_ms


def journaled_since_ms(state: ClusterState) -> int | None:
    """Return the time from which executions have record journals, if it is known."""
    return _active_since_ms(state, RECORD_JOURNALS)


def linked_since_ms(state: ClusterState) -> int | None:
    """Return the time from which the links between executions are stored, if it is known."""
    return _active_since_ms(state, RETENTION_POLICIES)


def _active_since_ms(state: ClusterState, rules: int) -> int | None:
    """Return when the cluster reached or skipped a rules version."""
    reached = [each for each in state.upgrades if each >= rules]
    return state.upgrades[min(reached)].at_ms if reached else None
