"""Query promotion requests and the deployment history."""

from collections.abc import Mapping
from dataclasses import asdict
from functools import partial

import orjson

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.rules.data import version_numbers
from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import stored_connections
from molecule.model.encoding import unified_diff
from molecule.model.operations import promotions
from molecule.model.operations.deployments import EXPORT_FILES
from molecule.model.operations.environments import GET_OUTBOUND
from molecule.node.access import promotion_rules
from molecule.node.access.records import promotion_records
from molecule.node.access.records.promotion_records import OPEN, ChangeSet
from molecule.node.access.request_guard import current_caller
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.tenants import promotion_diffs, request_merging
from molecule.node.tenants.change_set_store import ChangeSetStore
from molecule.node.tenants.grant_store import GrantStore


class ChangeSetQueries:
    """Reads change sets, limited to the processes that the caller may see."""

    def __init__(self, store: ChangeSetStore, grants: GrantStore) -> None:
        self._store, self._grants = store, grants
        self._sources, self._state = grants.sources, grants.state
        self._deployed = DeployedFiles(self._state, self._sources)

    @handles_read(promotions.LIST_PROMOTIONS)
    async def _requests(self, _name: str, query: Mapping[str, str]) -> View:
        requests = [
            change
            for change in self._store.all(query.get("environment", ""))
            if change.status in OPEN or (change.decided_by and query.get("all") == "true")
        ]
        return await self._page(requests, promotions.LIST_PROMOTIONS.permission)

    @handles_read(promotions.LIST_PROMOTION_TARGETS)
    async def _targets(self, _name: str, _query: Mapping[str, str]) -> View:
        state = self._state()
        items = [
            {"environment": name, "promotion_rule": promotion_rules.conditions_of(state, name)}
            for name in sorted(state.environments)
            if promotion_rules.accepts_requests(state, name, current_caller())
        ]
        return {"items": items, "next": None}

    @handles_read(promotions.LIST_DEPLOYMENTS)
    async def _history(self, _name: str, query: Mapping[str, str]) -> View:
        process = query.get("process", "")
        history = [
            change
            for change in self._store.history(query.get("environment", ""))
            if not process or any(item.process == process for item in change.content.processes)
        ]
        return await self._page(history, promotions.LIST_DEPLOYMENTS.permission)

    @handles_read(promotions.GET_PROMOTION)
    async def _get(self, name: str, _query: Mapping[str, str]) -> View:
        change, _ = self._store.get(name)
        state, permission = self._state(), promotions.GET_PROMOTION.permission
        visible = _visible_processes(change, permission)
        if not visible:
            policy.require(current_caller(), permission, Resource(change.content.environment))
        # A diff shows the target's files, which a reader of only the source may not see.
        target = change.content.environment
        parts = [
            await promotion_diffs.of_process(
                state, self._sources, item, partial(self._existing, change)
            )
            if policy.allows(current_caller(), permission, Resource(target, item.process))
            else f"[the diff needs the permission {permission} in {target}]\n"
            for item in visible
        ]
        diff = await self._grants_diff(change) + await self._settings_diff(change) + "".join(parts)
        return {**await self._summary(change, visible), "diff": diff}

    async def _existing(self, change: ChangeSet, files: Mapping[str, bytes]) -> Mapping[str, bytes]:
        """Return the environment's copies of the files that it has regardless of the change."""
        caller, environment = current_caller(), change.content.environment
        if not policy.allows(caller, promotions.GET_PROMOTION.permission, Resource(environment)):
            return {}
        if change.status == "pending":
            return await self._deployed.replaced_by(caller, environment, files)
        # The active versions may have got their files from this very change.
        settings = orjson.loads(await self._sources.settings(environment) or b"{}")
        return {path: text.encode() for path, text in stored_connections.files_in(settings).items()}

    async def _summary(
        self, change: ChangeSet, processes: list[promotion_records.ProcessChange]
    ) -> View:
        view = summary(self._state(), change, processes)
        if change.status not in OPEN:
            return view
        merged = await request_merging.merge(self._state, self._sources, self._store, change)
        return {**view, "status": "outdated"} if merged.outdated_part else view

    async def _grants_diff(self, change: ChangeSet) -> str:
        """Show what an approval would grant, to a caller who may see the environment's grants."""
        caller, environment = current_caller(), change.content.environment
        if not policy.allows(caller, GET_OUTBOUND.permission, Resource(environment)):
            return ""
        grants = await self._grants.with_sharers(caller, environment, change.grants)
        text = "".join(f"{grant}\n" for grant in grants)
        return unified_diff.of_files({}, {"new-grants": text} if text else {})

    async def _settings_diff(self, change: ChangeSet) -> str:
        environment = change.content.environment
        if not change.content.changes_settings:
            return ""
        needed = (EXPORT_FILES.permission, promotions.APPROVE_PROMOTION.permission)
        if not any(policy.allows(current_caller(), each, Resource(environment)) for each in needed):
            return f"[the diff of the settings needs the permission {needed[0]}]\n"
        if change.status != "pending":
            return change.settings_diff
        before = self._store.base(change) or await self._sources.settings(environment)
        return await promotion_diffs.of_settings(before, self._store.settings(change))

    async def _page(self, changes: list[ChangeSet], permission: str) -> View:
        items = [
            await self._summary(change, visible)
            for change in changes
            if (visible := _visible_processes(change, permission))
            or policy.allows(current_caller(), permission, Resource(change.content.environment))
        ]
        return {"items": items, "next": None}


def _visible_processes(change: ChangeSet, permission: str) -> list[promotion_records.ProcessChange]:
    caller, environments = current_caller(), {change.content.environment, change.requested_from}
    return [
        item
        for item in change.content.processes
        if any(
            policy.allows(caller, permission, Resource(each, item.process)) for each in environments
        )
    ]


def summary(
    state: ClusterState, change: ChangeSet, processes: list[promotion_records.ProcessChange]
) -> View:
    """Return the view of a change set without its diff."""
    return {
        "id": change.id,
        "environment": change.content.environment,
        "status": change.status,
        "action": change.action,
        "author": change.author,
        "reason": change.reason,
        "requested_at_ms": change.requested_at_ms,
        "checks": list(change.checks),
        "replay": change.replay,
        "replay_accepted_by": change.replay_accepted_by,
        "decided_by": change.decided_by,
        "decided_at_ms": change.decided_at_ms,
        "decision_reason": change.decision_reason,
        "changes_settings": change.content.changes_settings,
        "needs_administrator": bool(change.grants),
        "requested_from": change.requested_from,
        "processes": [
            {
                **asdict(item),
                "version_number": version_numbers.find(state, item.process, item.version),
                "previous_number": version_numbers.find(state, item.process, item.previous_version),
            }
            for item in processes
        ],
    }
