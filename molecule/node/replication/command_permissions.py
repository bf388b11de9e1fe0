"""Decide which commands a node may send to the leader.

No node may send leader-only commands or act in another node's name. Worker nodes run user code and
have no API, so they may not send operator commands either.
"""

from molecule.model.errors import Forbidden, InvalidInput
from molecule.wire.v1 import commands_pb2 as c

_LEADER_ONLY = frozenset(
    {
        "claim_leadership",
        "expire_node",
        "end_collection",
        "assign_execution",
        "release_execution",
        "fail_execution",
        "judge_deadline",
        "end_hold",
        "release_key",
        "assign_trigger",
        "work_bulk",
        "end_maintenance",
        "record_alerts",
        "tell_notices",
        "record_notices",
        "note_watchdog",
    }
)
"""Commands that only the leader itself proposes. They are rejected from a peer, whatever their
epoch.
"""

_MEMBERS_ONLY = frozenset(
    {
        "undrain_node",
        "create_join_token",
        "admit_node",
        "forget_node",
        "put_version",
        "put_environment",
        "activate_version",
        "pause_process",
        "settle_key",
        "cancel_execution",
        "resolve_effects",
        "release_parked",
        "fail_parked",
        "signal_execution",
        "edit_table",
        "purge_ended",
        "steer_connection",
        "discard_letter",
        "decide_approval",
        "set_credential",
        "wrap_credential",
        "delete_credential",
        "acknowledge_alert",
        "silence_alerts",
        "end_silence",
        "test_alert",
        "pause_trigger",
        "order_trigger",
        "pause_queue",
        "purge_queue",
        "begin_bulk",
        "stop_bulk",
        "set_maintenance",
        "begin_generation",
        "release_process",
        "finalize_upgrade",
        "set_log_level",
        "record_backup",
        "record_archived",
        "record_volatile",
    }
)
"""Commands that come from the API, or that a voter proposes on its own."""


def check_sender(node: str, command: c.Command) -> None:
    """Reject a command that is unknown, leader-only, or sent in another node's name."""
    kind = command.WhichOneof("kind")
    if kind is None:
        raise InvalidInput(f"{node} sent a command that this version does not support")
    if kind in _LEADER_ONLY:
        raise Forbidden(f"{node} may not send {kind}: only the leader may propose it")
    subject = getattr(getattr(command, kind), "node", node)
    is_own = kind in ("register_node", "report_node_death", "report_worker_death")
    # Only a node itself may drain one specific incarnation. Operators drain a node by name.
    if (is_own or command.drain_node.life) and subject != node:
        raise Forbidden(f"{node} may not send {kind} on behalf of {subject}")


def is_operator_command(node: str, command: c.Command) -> bool:
    """Return whether `command` is an API or operator command, which only members may send."""
    kind = command.WhichOneof("kind")
    if kind == "forget_node" and command.forget_node.node == node:
        # A node that was asked to leave through its own API is no longer a member.
        return False
    if kind in ("submit_execution", "dispatch_execution"):
        is_plain = kind == "submit_execution"
        submission = command.submit_execution if is_plain else command.dispatch_execution.submission
        # A redrive resolves a dead letter, so it is an operator action whatever the actor is.
        return submission.actor.kind == "token" or submission.HasField("redrive")
    return kind in _MEMBERS_ONLY or (kind == "drain_node" and not command.drain_node.life)
