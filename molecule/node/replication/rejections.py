"""Translate rejections by the state machine into Molecule errors.

Callers pass a result to `require_applied`, along with the values that the message needs.

Invariant: every rejection reason that a user can encounter has an entry in `ERRORS`, so it produces
the same error at every entry point.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.cluster.rules.scheduling import quotas
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.model.errors import (
    AlreadyExists,
    Conflict,
    Decided,
    Forbidden,
    InMaintenance,
    InvalidInput,
    KeyConflict,
    MoleculeError,
    NeedsFinalize,
    NotFound,
    Overlap,
    Overloaded,
    StaleToken,
    TooOld,
    Unauthenticated,
    Unavailable,
    WrongState,
)
from molecule.model.instants import format_utc
from molecule.node.replication.proposer import GroupResult

_KEY_IN_FUTURE: Final = "ahead"
"""The table key for an idempotency key with a future timestamp, which the state machine rejects as
`invalid`.
"""

ERRORS: Final[Mapping[str, tuple[type[MoleculeError], str]]] = {
    # General
    "invalid": (InvalidInput, "{field} is invalid"),
    "limit": (Conflict, "{execution} has reached the limit {limit}"),
    # Submissions
    "key_conflict": (
        KeyConflict,
        "the idempotency key {key} was already used with a different body",
    ),
    "too_old": (TooOld, "the idempotency key {key} is older than the dedup window"),
    # A new leader learns the time from the other voters' clocks shortly after its election.
    _KEY_IN_FUTURE: (
        Unavailable,
        "the timestamp in the idempotency key {key} is ahead of the cluster's clock",
    ),
    "already_exists": (
        Unavailable,
        "another execution already has the ID {execution}: submit again",
    ),
    "overloaded": (Overloaded, "the number of open executions has reached the limit {limit}"),
    "store_full": (
        Overloaded,
        (
            "the keyed store is full, so the idempotency key cannot be remembered: raise "
            "limits.stored_keys_max on every voter"
        ),
    ),
    "quota_tenant_share": (
        Overloaded,
        (
            "environment {environment} has reached its tenant_share of the cluster's backlog: "
            "retry when some of its executions have finished"
        ),
    ),
    "quota_backlog": (
        Overloaded,
        (
            "environment {environment} has reached its backlog quota of {allowed} unfinished "
            "executions: retry when some have finished"
        ),
    ),
    "quota_running": (
        Overloaded,
        "environment {environment} has reached its running quota of {allowed} executions",
    ),
    "quota_rate": (
        Overloaded,
        "environment {environment} has reached its rate quota: retry in {retry_after_ms} ms",
    ),
    "quota_storage": (
        Overloaded,
        (
            "environment {environment} has reached its storage quota of {allowed} bytes: empty "
            "its queues or tables, shorten `retain`, or ask a cluster administrator to raise it"
        ),
    ),
    "overlap": (
        Overlap,
        "{process} skips overlapping executions, and {execution} has not finished",
    ),
    "turn_blocked": (
        Conflict,
        "the runs of {process} take turns, and {execution} is {state}: see `molecule why` for it",
    ),
    "stale_token": (StaleToken, "the trigger was moved to another node"),
    "expired": (InvalidInput, "expires is in the past, so the execution would never start"),
    "decided": (Decided, "{approval} was already decided: {choice}, by {by}, {at}"),
    "not_asked": (
        NotFound,
        "no approval {approval} is waiting for a decision: {execution} is {state}",
    ),
    "waits_for_itself": (
        Conflict,
        (
            "dispatching {process} would deadlock: it needs concurrency key "
            "{concurrency_key}, which is held by an execution that would wait for it"
        ),
    ),
    "maintenance": (
        InMaintenance,
        "the cluster is in maintenance and accepts no new work{because}",
    ),
    "position_moved": (Conflict, "an earlier run of the trigger has committed messages meanwhile"),
    "item_taken": (Conflict, "another execution already took this item from the queue {queue}"),
    "item_key_busy": (
        Overlap,
        "another process has not finished an earlier item with this key from the queue {queue}",
    ),
    "resume_purged": (Conflict, "the saved documents were purged: retry the execution instead"),
    "resume_superseded": (Conflict, "the execution is already being retried as {execution}"),
    "retry_unfinished": (
        Conflict,
        (
            "execution {execution} sends the same effect keys and may still undo their effects: "
            "wait until it has finished, or cancel it"
        ),
    ),
    # Processes
    "unknown_process": (
        NotFound,
        "process {process} is not deployed in this environment: apply it first",
    ),
    "process_deleted": (
        NotFound,
        "process {process} was deleted from this environment: apply it again to use it",
    ),
    "unknown_connection": (
        NotFound,
        (
            "no process deployed in this environment uses the connection {connection}; to "
            "refer to a guard, write guard:NAME"
        ),
    ),
    "unknown_environment": (NotFound, "there is no environment {environment}: apply it first"),
    "unknown_version": (NotFound, "this version of {process} no longer exists: apply it again"),
    "overtaken": (
        Conflict,
        (
            "version {active} of {process} became active in the meantime: review it and "
            "retry if needed"
        ),
    ),
    "key_not_held": (NotFound, "{process} has no such key on hold for dead letters"),
    "path_taken": (
        Conflict,
        (
            "{path} is already used by process {process} in this environment: use "
            "another path, or disable the trigger of {process} first"
        ),
    ),
    # Triggers and queues
    "no_trigger": (
        Conflict,
        "{process} has no trigger: it runs only when an execution is submitted",
    ),
    "trigger_off": (Conflict, "the trigger of {process} is disabled in its environment"),
    "trigger_paused": (
        Conflict,
        "the trigger of {process} is paused, or the cluster is in maintenance: resume it first",
    ),
    "queue_collects": (Conflict, "{queue} is not a queue: it holds the items of a collect step"),
    # Erasure and legal holds
    "legal_hold": (Conflict, "the legal hold {hold} protects this data: release the hold first"),
    "erasure_outdated": (Conflict, "the data changed during the erasure: repeat the erasure"),
    "record_taken": (Conflict, "nothing was sent, because the record is already being sent"),
    "import_outdated": (Conflict, "an erasure was made during the import: repeat the import"),
    # Bulk actions
    "bulks_running": (
        Conflict,
        "{limit} bulk actions are already running: wait for one to finish, or stop one",
    ),
    "unknown_bulk": (NotFound, "bulk action {bulk} does not exist or is no longer retained"),
    # Key table rows
    "conflict": (Conflict, "row {key} of table {table} does not meet the `if` condition: {detail}"),
    "taken": (Conflict, "row {key} of table {table} cannot be written: {detail}"),
    # Access control
    "access_changed": (Conflict, "the {kind} {name} was changed concurrently: try again"),
    "access_full": (Conflict, "the cluster holds the maximum number of records of kind {kind}"),
    # Credentials
    "unknown_credential": (NotFound, "{environment} has no credential {credential}"),
    "credentials_changed": (Unavailable, "the credentials were changed concurrently: try again"),
    # Repairs
    "already_repaired": (Conflict, "the failure was already repaired by {by}"),
    "repair_outdated": (
        Conflict,
        (
            "another run of the same input has just started, so this one did nothing; repeat "
            "the command to see what is still open"
        ),
    ),
    # Dead letters
    "letter_superseded": (
        Conflict,
        "the input of the dead letter was run again as {execution}: discard the dead letter",
    ),
    "letter_redriven": (
        Conflict,
        "the dead letter was already redriven as {execution}, with different options",
    ),
    "letter_discarded": (Conflict, "the dead letter was discarded by {by}"),
    "stale_read": (Unavailable, "dead letters were purged after this one was read: try again"),
    # Executions
    "unknown_execution": (NotFound, "there is no execution {execution}"),
    "wrong_state": (WrongState, "execution {execution} is {state}"),
    "too_early": (
        Conflict,
        (
            "the request of {effect} may still be in flight: retry at {not_before}, when its "
            "timeout has passed"
        ),
    ),
    "unknown_effect": (NotFound, "{effect} is not in doubt in {execution}"),
    "newer_doubt": (
        Conflict,
        "{effect} may have been sent again since this doubt was read: check the target again",
    ),
    "nobody_asks": (
        Conflict,
        (
            "{execution} lost its node and has failover `fail`, so it will not run again "
            "and {effect} cannot be verified; resolve it as done, not_done or fail"
        ),
    ),
    "restored": (
        Conflict,
        (
            "{process} is on hold after a restore: release the whole process (molecule "
            "cluster release)"
        ),
    ),
    # Nodes
    "unknown_node": (NotFound, "there is no node {node}"),
    "node_lost": (WrongState, "node {node} is lost, so it has no work to release"),
    "no_other_node": (
        Conflict,
        "no other node is accepting work, so the work on {node} cannot be moved",
    ),
    "node_stops": (
        WrongState,
        "node {node} is shutting down and accepts no work until it restarts",
    ),
    "node_busy": (WrongState, "{node} still has work assigned: drain it first"),
    "node_exists": (
        AlreadyExists,
        ("node {node} already exists; choose another name, or remove the existing node first"),
    ),
    "old_nodes": (NeedsFinalize, "not all nodes run the new version: upgrade {nodes} first"),
    "other_standby": (Conflict, "the cluster already has its standby in {standby}"),
    "location_changed": (
        Conflict,
        (
            "this node is registered in the location {registered}, and a replica cannot move "
            "while the cluster has a standby: set `location: {registered}`, or remove the node "
            "and join it again"
        ),
    ),
    "software_too_old": (
        Conflict,
        (
            "{software} is too old: the cluster uses rules version {rules}, so install a "
            "newer version"
        ),
    ),
    # Alerts, silences and join tokens
    "unknown_alert": (NotFound, "there is no alert {alert}"),
    "alert_over": (WrongState, "{alert} is no longer active"),
    "unknown_silence": (NotFound, "silence {silence} does not exist or has ended"),
    "unknown_token": (
        Unauthenticated,
        "this join token does not exist, or it has expired and was deleted",
    ),
    "token_used": (
        Forbidden,
        "this join token was already used by {by}; each node needs its own token",
    ),
    "token_expired": (Forbidden, "this join token has expired; create a new one"),
    "token_role": (Forbidden, "this join token is valid only for a {role}"),
}


class _TemplateValues(dict[str, Any]):
    """Values for a message template. A missing value is rendered as its name in parentheses."""

    def __missing__(self, name: str) -> str:
        return f"({name})"


def require_applied(result: GroupResult, **context: str) -> Applied:
    """Return the outcome of a single-command group, or raise the error for its rejection."""
    (outcome,) = result.outcomes
    if isinstance(outcome, Rejected):
        raise rejection_error(outcome, default_error=Conflict, **context)
    return outcome


def rejection_error(
    rejected: Rejected, *, default_error: type[MoleculeError] = Conflict, **context: str
) -> MoleculeError:
    """Return the error that corresponds to a rejection.

    `context` supplies values for the message; the rejection's own facts take precedence.
    `default_error` is used for a reason that is not in `ERRORS`, such as one from a newer release.
    """
    facts = dict(rejected.facts)
    reason = rejected.reason
    if reason == "invalid" and "made_at_ms" in facts:
        reason = _KEY_IN_FUTURE
    if facts.get("limit") == quotas.TENANT_SHARE:
        facts["quota"] = quotas.TENANT_SHARE
    if reason == "overloaded" and facts.get("limit") == "stored_keys_max":
        reason = "store_full"
    if reason == "overloaded" and "quota" in facts:
        reason = f"quota_{facts['quota']}"
    error_type, template = ERRORS.get(
        reason, (default_error, "the cluster rejected the request: {reason}")
    )
    values = _TemplateValues({"reason": reason, **context, **facts})
    if "not_before_ms" in facts:
        values["not_before"] = format_utc(int(facts["not_before_ms"]) + 999)
    return error_type(template.format_map(values), **facts)
