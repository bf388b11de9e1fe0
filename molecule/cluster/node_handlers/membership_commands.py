"""Handle commands that create join tokens, admit nodes and remove them.

Voting membership is part of the Raft configuration. This module handles the additional replicated
records: join tokens, admissions and removed nodes.

Invariant: a join token admits one node once, and the commands of a removed node are ignored until
it is admitted again.
"""

from dataclasses import replace
from typing import Final

from molecule.cluster.handlers.deployments.deployment_commands import actor_text
from molecule.cluster.rules import replay_table
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.command_outcome import Applied, Outcome, Rejected
from molecule.cluster.state.entry_changes import Changes
from molecule.cluster.state.records.node_admission import Admission, JoinToken
from molecule.cluster.state.replicated_limits import clamp_duration, clamp_instant
from molecule.model.naming.ids import NodeId
from molecule.wire.v1 import commands_pb2 as wire

ROLES: Final = ("voter", "worker")
_TOKENS_MAX: Final = 256
_REMOVED_MAX: Final = 1_000


def create_join_token(
    state: ClusterState, command: wire.CreateJoinToken, changes: Changes
) -> Outcome:
    """Store the digest of a join token, and remove expired tokens."""
    if not command.digest or command.role not in ROLES:
        return Rejected("invalid", {"field": "role" if command.digest else "digest"})
    if command.digest in state.join_tokens:
        return Applied(0, {"repeated": True})
    expired = [
        token.digest for token in state.join_tokens.values() if token.expires_at_ms <= state.time_ms
    ]
    if len(state.join_tokens) - len(expired) >= _TOKENS_MAX:
        return Rejected("limit", {"allowed": _TOKENS_MAX})

    for digest in (*expired, command.digest):
        changes.dirty.mark("join_tokens", digest)
    for digest in expired:
        del state.join_tokens[digest]
    expires_at_ms = clamp_instant(state.time_ms + clamp_duration(command.lifetime_ms))
    state.join_tokens[command.digest] = JoinToken(
        command.digest, command.role, expires_at_ms, actor_text(command.actor)
    )
    return Applied(expires_at_ms)


def join_refusal(
    state: ClusterState, token: JoinToken, node: NodeId, role: str, time_ms: int
) -> Rejected | None:
    """Return why the token does not admit the node at `time_ms`, or None if it does."""
    if token.used_by:
        return Rejected("token_used", {"by": token.used_by})
    if token.expires_at_ms <= time_ms:
        return Rejected("token_expired", {"at_ms": token.expires_at_ms})
    if role != token.role:
        return Rejected("token_role", {"role": token.role})
    if node in state.nodes:
        return Rejected("node_exists", {"up": state.nodes[node].is_up})
    return None


def admit_node(state: ClusterState, command: wire.AdmitNode, changes: Changes) -> Outcome:
    """Use a join token to admit a node; the node may repeat the identical request."""
    node = NodeId(command.node)
    token = state.join_tokens.get(command.digest)
    if token is None:
        return Rejected("unknown_token")
    if token.used_by and (token.used_by, token.request) == (node, command.request):
        return Applied(0, {"repeated": True})
    if (refusal := join_refusal(state, token, node, command.role, state.time_ms)) is not None:
        return refusal

    changes.dirty.mark("join_tokens", token.digest)
    changes.dirty.mark("admissions", node)
    state.join_tokens[token.digest] = replace(token, used_by=node, request=command.request)
    earlier = state.admissions.get(node)
    from_ms = max(earlier.certificates_from_ms, command.certificate_from_ms) if earlier else 0
    state.admissions[node] = Admission(
        node, command.role, gone=False, at_ms=state.time_ms, certificates_from_ms=from_ms
    )
    return Applied()


def forget_node(state: ClusterState, command: wire.ForgetNode, changes: Changes) -> Outcome:
    """Remove an idle node from the state and reject it from now on.

    A node that the leader forgets automatically may register again, because no operator removed it.
    """
    name = NodeId(command.node)
    node = state.nodes.get(name)
    is_banned = command.actor.kind != "node" or state.rules_version < replay_table.FORGOTTEN_NODES
    if not is_banned and node is not None and node.is_up:
        return Rejected("node_busy", {"held": len(node.held)})  # the node has just come back
    if node is None and is_removed(state, name):
        return Applied(0, {"repeated": True})
    if node is None and name not in state.admissions:
        return Rejected("unknown_node")
    if node is not None and node.held:
        return Rejected("node_busy", {"held": len(node.held)})
    # Stragglers may still be running on the node, so wait for its final acknowledgements.
    straggler_count = sum(straggler.node == name for straggler in state.stragglers.values())
    if straggler_count:
        return Rejected("node_busy", {"held": straggler_count})
    if any(trigger.node == name for trigger in state.triggers.values()):
        return Rejected("node_busy", {"held": 0})

    admission = state.admissions.get(name)
    role = (
        admission.role
        if admission is not None
        else "voter"
        if node is None or node.voter
        else "worker"
    )
    changes.dirty.mark("nodes", name)
    changes.dirty.mark("admissions", name)
    changes.nodes[name] = None
    state.nodes.pop(name, None)
    from_ms = admission.certificates_from_ms if admission is not None else 0
    if not is_banned:
        if not from_ms:  # Otherwise the record still keeps a removed node's certificate out.
            state.admissions.pop(name, None)
        return Applied()
    _prune_removed(state, changes)
    state.admissions[name] = Admission(
        name, role, gone=True, at_ms=state.time_ms, certificates_from_ms=from_ms
    )
    return Applied()


def is_removed(state: ClusterState, node: NodeId) -> bool:
    """Return whether the node was removed and has not been admitted again."""
    admission = state.admissions.get(node)
    return admission is not None and admission.gone


def _prune_removed(state: ClusterState, changes: Changes) -> None:
    gone = sorted(
        (admission.at_ms, name) for name, admission in state.admissions.items() if admission.gone
    )
    for _, name in gone[: max(0, len(gone) - _REMOVED_MAX + 1)]:
        changes.dirty.mark("admissions", name)
        del state.admissions[name]
