"""Show and change outbound allow lists."""

from collections.abc import Callable, Mapping
from typing import Any, Final, cast

from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Conflict, NotFound
from molecule.model.operations import environments
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.settings.outbound_list import RECORD_KIND, OutboundList
from molecule.node.access.record_store import RecordKind, RecordStore
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read

_LISTS: Final = RecordKind(RECORD_KIND, OutboundList)


class OutboundLists:
    """Handles the operations on allow lists. A list may be set before its environment exists."""

    def __init__(self, records: RecordStore, state: Callable[[], ClusterState]) -> None:
        self._records, self._state = records, state

    @handles_read(environments.GET_OUTBOUND)
    async def _handle_get(self, environment: str, _query: Mapping[str, str]) -> View:
        allowed = self._records.get(_LISTS, environment)
        if allowed is None and environment not in self._state().environments:
            raise NotFound(f"there is no environment {environment}")
        return self._view(environment, allowed)

    @handles_action(environments.SET_OUTBOUND)
    async def _handle_set(self, call: ActionCall[environments.OutboundEntries]) -> View:
        return await self._store(call, OutboundList.parse(_entries(call)))

    @handles_action(environments.ALLOW_OUTBOUND)
    async def _handle_allow(self, call: ActionCall[environments.OutboundEntries]) -> View:
        current, added = self._records.get(_LISTS, call.name), _entries(call)
        if current is None:
            raise Conflict(
                f"{call.name} has no outbound allow list, so everything is allowed; to restrict "
                f"it, run `molecule environment outbound set {call.name}`"
            )
        merged = {name: [*old, *added.get(name, ())] for name, old in current.entries().items()}
        expected = self._records.version(_LISTS, call.name)
        return await self._store(call, OutboundList.parse(merged), expected)

    @handles_action(environments.CLEAR_OUTBOUND)
    async def _handle_clear(self, call: ActionCall[NoArguments]) -> View:
        return await self._store(call, None)

    async def _store(
        self, call: ActionCall[Any], allowed: OutboundList | None, expected: int | None = None
    ) -> View:
        if allowed != self._records.get(_LISTS, call.name):
            change = (
                _LISTS.delete(call.name)
                if allowed is None
                else _LISTS.put(call.name, allowed, expected=expected)
            )
            await self._records.commit(call.actor, [change], within_s=call.within_s)
            await call.wait_until_visible()
        return self._view(call.name, allowed)

    def _view(self, environment: str, allowed: OutboundList | None) -> View:
        return {
            "environment": environment,
            "environment_exists": environment in self._state().environments,
            "restricted": allowed is not None,
            **(allowed or OutboundList()).entries(),
        }


def _entries(call: ActionCall[environments.OutboundEntries]) -> Mapping[str, list[str]]:
    return cast("Mapping[str, list[str]]", call.arguments)
