"""Check that a node is allowed to send a command, according to the `COMMANDS` table.

No node may send leader-only commands or act in another node's name. Worker nodes run user code and
have no API, so they may not send operator commands either.
"""

from google.protobuf.message import Message

from molecule.cluster.command_spec import Sender
from molecule.cluster.commands import COMMANDS
from molecule.model.errors import Forbidden, InvalidInput
from molecule.wire.v1 import commands_pb2 as c


def check_sender(node: str, command: c.Command) -> None:
    """Reject a command that is unknown, leader-only, or sent in another node's name.

    If `is_operator_command` is true, the caller must also check that `node` is a member.
    """
    kind = command.WhichOneof("kind") or ""
    if kind not in COMMANDS:
        raise InvalidInput(f"{node} sent a command that this version does not support")
    body = getattr(command, kind)
    allowed = COMMANDS[kind].allowed_senders(body)
    if _needs_no_membership(node, body, allowed) or Sender.MEMBER in allowed:
        return
    if Sender.SUBJECT in allowed:
        raise Forbidden(f"{node} may not send {kind} on behalf of {body.node}")
    raise Forbidden(f"{node} may not send {kind}: only the leader may propose it")


def is_operator_command(node: str, command: c.Command) -> bool:
    """Return whether `command` is one that `node` may send only as a cluster member."""
    kind = command.WhichOneof("kind") or ""
    if kind not in COMMANDS:
        return False
    body = getattr(command, kind)
    allowed = COMMANDS[kind].allowed_senders(body)
    return Sender.MEMBER in allowed and not _needs_no_membership(node, body, allowed)


def _needs_no_membership(node: str, body: Message, allowed: Sender) -> bool:
    if Sender.ANY_NODE in allowed:
        return True
    return Sender.SUBJECT in allowed and getattr(body, "node", None) == node
