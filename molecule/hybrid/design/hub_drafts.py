"""On a hub, collect the files that a site needs to run a draft or to replay a change."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from pathlib import PurePosixPath
from typing import Any, Final, cast

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.definition.resources import settings_tree
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.design import credential_delivery, draft_settings
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, InvalidInput, NotFound
from molecule.model.hybrid.relay import RelayedView
from molecule.model.operations.deployments import MergeArguments
from molecule.model.operations.replays import REPLAY, ReplayArguments
from molecule.node.access.api_call import ApiCall
from molecule.node.access.records import saved_tests
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.design import live_tasks
from molecule.node.design.replay.candidates import Candidates, Change
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.version_origin import files_of
from molecule.node.tenants.change_set_store import ChangeSetStore

Files = Mapping[str, bytes]
Send = Callable[[Mapping[str, Any], Files], Awaitable[RelayedView]]
"""Relays the request with other arguments and files."""

_KEPT_AT_HUB: Final = ("environments/", saved_tests.FOLDER)
_NAMING_THE_CHANGE: Final = MergeArguments.__optional_keys__ | {
    *("version", "from_environment", "promotion")
}


class HubDrafts:
    """Sends a draft as a deployment would reach the site, which stores none of it."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context
        self._deployed = DeployedFiles(context.state, context.sources)
        self._candidates = Candidates(
            context.state,
            context.sources,
            self._deployed,
            ChangeSetStore(context.records, wall_ms),
            WorkerTasks(context.ask_worker),
            limits=context.config.limits,
        )

    async def relay(self, actor: Actor, call: ApiCall, files: Files, send: Send) -> RelayedView:
        """Return the site's response to an operation that takes files."""
        await self._context.catch_up()
        if call.operation is REPLAY:
            return await self._replay(actor, call, files, send)
        environment = call.name.partition("/")[0]
        policy.require_somewhere(actor, call.operation.permission, environment)
        self._require_attached(environment, call.credentials.site)
        live_tasks.require_unguarded(self._context.state(), actor, Resource(environment))
        await credential_delivery.wait(self._context.calls, environment, call.credentials.site)
        return await send(call.arguments, await self._draft(actor, call, environment, files))

    def _require_attached(self, environment: str, site: str) -> None:
        if site not in attached_sites(self._context.records, environment):
            raise NotFound(
                f"environment {environment} is not attached to site {site}, so its drafts cannot "
                f"run there; see `molecule site rollout {environment}`"
            )

    async def _draft(self, actor: Actor, call: ApiCall, environment: str, files: Files) -> Files:
        path, limits = f"environments/{environment}.yaml", self._context.config.limits
        draft = await asyncio.to_thread(settings_tree.of_file, files.get(path, b"{}"), limits)
        if draft is None:
            raise InvalidInput(f"{path} has errors: lint the draft to see them", field="files")
        sent = {name: text for name, text in files.items() if not name.startswith(_KEPT_AT_HUB)}
        deployed = await self._deployed.under(actor, environment, files)
        # A site lacks a connection that was just saved, or that only other clusters use.
        texts = [call.name.encode(), lossless_json.dumps(call.arguments), *sent.values()]
        for name, connection in _connections(deployed.files).items():
            if any(connection.encode() in text for text in texts):
                sent[name] = deployed.files[name]
        named = {*_connections(sent).values(), *draft.get("connections", ())}
        stored = settings_tree.of_stored(deployed.settings)
        settings = draft_settings.for_site(stored, draft, call.credentials.site, named)
        return sent | {path: await asyncio.to_thread(settings_tree.to_file, environment, settings)}

    async def _replay(self, actor: Actor, call: ApiCall, files: Files, send: Send) -> RelayedView:
        if files:
            return await send(*await self._candidate(actor, call, files))
        try:
            # A change that the site has itself needs no opt-in.
            return await send(call.arguments, {})
        except (NotFound, Forbidden) as refusal:
            try:
                candidate = await self._candidate(actor, call, files)
            except NotFound, Forbidden, InvalidInput:
                raise refusal from None
        return await send(*candidate)

    async def _candidate(
        self, actor: Actor, call: ApiCall, files: Files
    ) -> tuple[dict[str, Any], Files]:
        """Merge a change at the hub, which knows its base, and return it as a whole repository."""
        change = Change(actor, call.name, cast("ReplayArguments", call.arguments), files)
        environment, site = self._candidates.environment_of(change), call.credentials.site
        target = Resource(environment, call.name)
        policy.require(actor, REPLAY.permission, target)
        self._require_attached(environment, site)
        baseline = await self._candidates.active(environment, call.name)
        side = await self._candidates.candidate(change, target, baseline)

        def repository() -> Files:
            stored = settings_tree.of_stored(side.settings)
            settings = draft_settings.for_site(stored, {}, site, side.connections)
            sent = {path: text.encode() for path, text in files_of(side.package).items()}
            sent[f"environments/{environment}.yaml"] = settings_tree.to_file(environment, settings)
            return sent

        kept = {key: each for key, each in call.arguments.items() if key not in _NAMING_THE_CHANGE}
        arguments = kept | {"environment": environment, "repository": True, "overwrite": True}
        return arguments, await asyncio.to_thread(repository)


def _connections(files: Files) -> dict[str, str]:
    return {path: PurePosixPath(path).stem for path in files if path.startswith("connections/")}
