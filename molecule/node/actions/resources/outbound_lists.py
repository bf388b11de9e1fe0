"""Show and change outbound allow lists, and the grants of environments without one."""

from collections.abc import Mapping
from typing import Any, Final, cast

from molecule.model.errors import Conflict, NotFound
from molecule.model.operations import environments
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.settings import outbound_grants
from molecule.model.settings.outbound_list import RECORD_KIND, OutboundList
from molecule.node.access.records.record_store import RecordKind
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.replication import upgrade_guard
from molecule.node.tenants import grant_store
from molecule.node.tenants.grant_store import GrantStore

_LISTS: Final = RecordKind(RECORD_KIND, OutboundList)


class OutboundLists:
    """Handles the operations on allow lists. A list may be set before its environment exists."""

    def __init__(self, grants: GrantStore) -> None:
        self._grants, self._records, self._state = grants, grants.records, grants.state

    @handles_read(environments.GET_OUTBOUND)
    async def _handle_get(self, environment: str, _query: Mapping[str, str]) -> View:
        allowed = self._records.get(_LISTS, environment)
        view = await self._view(environment, allowed)
        if allowed is None and not view["environment_exists"] and not view["granted"]:
            raise NotFound(f"there is no environment {environment}")
        if not grant_store.is_administrator(current_caller()):
            return view
        shared = [
            f"{label} (with {second if first == environment else first})"
            for first, second, label in await self._grants.shared_places()
            if environment in (first, second)
        ]
        return {**view, "shared": shared}

    @handles_action(environments.SET_OUTBOUND)
    async def _handle_set(self, call: ActionCall[environments.OutboundEntries]) -> View:
        return await self._store(call, OutboundList.parse(_entries(call)))

    @handles_action(environments.ALLOW_OUTBOUND)
    async def _handle_allow(self, call: ActionCall[environments.OutboundEntries]) -> View:
        current, added = self._records.get(_LISTS, call.name), _entries(call)
        if current is None:
            return await self._grant(call, OutboundList.parse(added))
        merged = {name: [*old, *added.get(name, ())] for name, old in current.entries().items()}
        expected = self._records.version(_LISTS, call.name)
        return await self._store(call, OutboundList.parse(merged), expected)

    @handles_action(environments.CLEAR_OUTBOUND)
    async def _handle_clear(self, call: ActionCall[NoArguments]) -> View:
        await self._grants.withdraw_unused(call.actor, call.name, within_s=call.within_s)
        await call.wait_until_visible()
        return await self._store(call, None)

    async def _grant(self, call: ActionCall[Any], entries: OutboundList) -> View:
        if entries.sites or (entries.ports and not entries.hosts):
            raise Conflict(
                f"{call.name} has no outbound allow list, so it may send to every site, and a port "
                "needs its host; to give it a list, run `molecule environment outbound set "
                f"{call.name}`"
            )
        if not self._grants.can_store:
            raise Conflict(f"grants need a finalized upgrade: {upgrade_guard.FINALIZE_COMMAND}")
        grants = outbound_grants.of_entries(entries)
        await self._grants.add(call.actor, call.name, grants, within_s=call.within_s)
        await call.wait_until_visible()
        return await self._view(call.name, None)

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
        return await self._view(call.name, allowed)

    async def _view(self, environment: str, allowed: OutboundList | None) -> View:
        granted = sorted((await self._grants.current(environment)).all)
        return {
            "environment": environment,
            "environment_exists": environment in self._state().environments,
            "restricted": allowed is not None,
            **(allowed or OutboundList()).entries(),
            "granted": [grant.label for grant in granted if allowed is None or grant.credential],
        }


def _entries(call: ActionCall[environments.OutboundEntries]) -> Mapping[str, list[str]]:
    return cast("Mapping[str, list[str]]", call.arguments)
