"""Validate requests that concern one voter, and pass them to that voter."""

from collections.abc import Mapping
from typing import Final

from molecule.cluster.state.cluster_state import Node
from molecule.hybrid.administration import own_node
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import Conflict, InvalidInput, NotFound
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod, ReplyT, RequestT
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.node_administration import (
    GET_NODE_DIAGNOSTICS,
    GET_NODE_LOG,
    LIST_BACKUPS,
    LOG_LINES_MAX,
    RESTART_NODE,
    RestartArguments,
)
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.queries.executions.search import page_size
from molecule.scheduler.explanations.restart_safety import check_restart
from molecule.support import recent_log

_WITHIN_S: Final = 6.0
"""Less than a hub waits, so that it learns which node did not respond."""


class NodeAdministration:
    """Handles the operations in `molecule.model.operations.administration.node_administration`."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    @handles_read(GET_NODE_LOG)
    async def _log(self, name: str, query: Mapping[str, str]) -> View:
        level = query.get("level", "info")
        if level not in recent_log.LEVELS:
            raise InvalidInput(
                f"level: must be one of {', '.join(recent_log.LEVELS)}", field="level"
            )
        limit = page_size(query, default=100, maximum=LOG_LINES_MAX)
        request = own_node.LogRequest(level=level, limit=limit)
        return (await self._call(self._voter(name).id, own_node.READ_LOG, request)).view

    @handles_read(GET_NODE_DIAGNOSTICS)
    async def _diagnostics(self, name: str, _query: Mapping[str, str]) -> View:
        node = self._voter(name)
        return (await self._call(node.id, own_node.READ_DIAGNOSTICS, LinkMessage())).view

    @handles_read(LIST_BACKUPS)
    async def _backups(self, _name: str, _query: Mapping[str, str]) -> View:
        # The destination may be a folder that only the writer of the last backup has.
        state = self._context.state()
        writer = state.nodes.get(NodeId(state.backup.node))
        node = writer.id if writer and writer.is_up else self._context.config.id
        return (await self._call(node, own_node.READ_BACKUPS, LinkMessage())).view

    @handles_action(RESTART_NODE)
    async def _restart(self, call: ActionCall[RestartArguments]) -> View:
        node = self._voter(call.name)
        context = self._context
        safety = check_restart(context.state(), context.voters(), node.id, context.stalled_voters())
        if not safety.safe and not call.arguments.get("force"):
            raise Conflict(
                f"{node.id} is not safe to restart: {safety.because}; pass `force` to accept that"
            )
        view = {"node": node.id, "incarnation": node.incarnation}
        await self._call(node.id, own_node.RESTART, LinkMessage())
        return view

    def _voter(self, name: str) -> Node:
        node = self._context.state().nodes.get(NodeId(name))
        if node is None:
            raise NotFound(f"no node {name} has registered; see `molecule node list`")
        if not node.voter:
            raise Conflict(f"{name} is a worker node, which serves no API: use its own machine")
        return node

    async def _call(
        self, node: str, method: LinkMethod[RequestT, ReplyT], request: RequestT
    ) -> ReplyT:
        return await self._context.calls.call_node(node, method, request, within_s=_WITHIN_S)
