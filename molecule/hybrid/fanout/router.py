"""Route a hub's API requests by their declarations: to the hub, to one site or to several.

Invariant: an action that follows its environment never succeeds at a hub that does not run that
environment, unless every site that runs it has applied the action. A response to an operation that
covers only the hub names the sites that it misses, and a change that rolls out names the held ones.
"""

import asyncio
import contextlib
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import ActorKind
from molecule.hybrid.fanout import actions, credentials, owners, states
from molecule.hybrid.fanout.bulk_actions import SiteBulkActions
from molecule.hybrid.fanout.clusters import Clusters, addressed
from molecule.hybrid.fanout.reads import CombinedReads
from molecule.hybrid.fanout.replies import Json, Replies, tagged
from molecule.hybrid.fanout.topology import Topology, only_site
from molecule.hybrid.fanout.uncovered_sites import uncovered_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.local_api import ApiService
from molecule.hybrid.orders.recording import OrderRecorder
from molecule.hybrid.records import SITES
from molecule.hybrid.recovery import held_changes
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.relay import READ_SITE
from molecule.model.naming.site_addresses import is_outbox
from molecule.model.operations.catalog import all_operations, relayed_operations
from molecule.model.operations.connections import (
    LIST_CREDENTIALS,
    TEST_CONNECTION,
)
from molecule.model.operations.dead_letters import GET_BULK_ACTION
from molecule.model.operations.declaration.base import SUBMIT, ActionOperation, Operation
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.placement import Reach
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.tables_queues_triggers import PURGE_QUEUE
from molecule.model.responses.connections import ConnectionShape
from molecule.model.responses.dead_letters import DeadLetterPage
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import submissions
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.access.request_guard import RequestGuard
from molecule.node.replication.freshness import ReplicaFreshness
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.wire.v1 import door_pb2 as d

_Request = d.ReadRequest | d.ActRequest


class SiteRouter:
    """Stands in front of `service`, which serves the hub itself or the site that a request names.

    A private method that returns None leaves the request to the hub.
    """

    def __init__(
        self,
        context: HybridContext,
        guard: RequestGuard,
        service: ApiService,
        freshness: ReplicaFreshness,
    ) -> None:
        self._context, self._guard, self._service = context, guard, service
        self._freshness = freshness
        within_s = context.config.limits.gateway_wait_for_leader_ms / 1000
        self._barrier = ReadBarrier(context.catch_up, within_s)
        self._topology = topology = Topology(context)
        self._owners = owners.Owners(context, topology, self._barrier)
        self._reads = CombinedReads(context, topology)
        self._bulk_actions = SiteBulkActions(topology, self._owners)
        self._operations: dict[str, Operation] = {
            name: operation
            for name, operation in relayed_operations().items()
            if operation.relay and operation.relay.follows_environment
        } | {LIST_CREDENTIALS.name: LIST_CREDENTIALS}
        self._hub_only = {
            (one.name, isinstance(one, ActionOperation)): (one, one.coverage)
            for one in all_operations()
            if isinstance(one.coverage, HubOnly)
        }
        self._rolling_out = {
            one.name: one for one in all_operations() if held_changes.rolls_out(one)
        }

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource as JSON."""
        # Without a leader, no site can be reached. The hub's own response is marked as stale.
        is_stale = request.allow_stale and not self._freshness.is_current()
        reply = await self._serve(request, "" if is_stale else request.resource)
        return await self._with_uncovered_sites(request, request.resource, reply)

    async def act(self, request: d.ActRequest) -> d.ReadReply:
        """Carry out an action."""
        reply = await self._serve(request, request.action)
        reply = await self._with_uncovered_sites(request, request.action, reply)
        return await self._with_held_sites(request, reply)

    async def submit(self, request: d.SubmitRequest, left_s: float) -> d.SubmitReply:
        """Accept submissions where their process runs, or retry an execution where it ran."""
        if request.credentials.site == HUB and not request.listener:
            return await self._service.submit(addressed(request, HUB), left_s)
        if request.credentials.site or request.listener or not self._has_sites():
            return await self._service.submit(request, left_s)
        site, resource = HUB, self._topology.deployment(request.process, request.environment)
        targets = self._topology.running(resource.environment, resource.process)
        if request.retry_of or HUB not in targets:
            call = submissions.as_call(request)
            clusters = await self._clusters(call)
            if clusters and request.retry_of:
                site = await self._owners.find(clusters, Scope.EXECUTION, request.retry_of)
            elif clusters and any(clusters.permits(one, SUBMIT) for one in targets):
                site, request.environment = only_site(targets, resource), resource.environment
        if site == HUB:
            return await self._service.submit(request, left_s)
        reply = await self._service.submit(addressed(request, site), left_s)
        for result in reply.results:
            self._owners.remember(result.execution, site)
        return reply

    async def wait_for(self, request: d.AwaitRequest, left_s: float) -> d.AwaitReply:
        """Wait for executions at the clusters that have them."""
        named = request.credentials.site
        call = ApiCall(submissions.WAIT, ",".join(request.executions), {}, request.credentials)
        if named or not self._has_sites() or not (clusters := await self._clusters(call)):
            return await self._service.wait_for(addressed(request, named or HUB), left_s)
        groups: dict[str, list[str]] = defaultdict(list)
        for name in request.executions:
            groups[await self._owners.find(clusters, Scope.EXECUTION, name)].append(name)
        results: dict[str, d.SubmitResult] = {}

        async def wait_at(cluster: str) -> None:
            part = addressed(request, cluster)
            part.executions[:] = groups[cluster]
            reply = await self._service.wait_for(part, left_s)
            results.update(zip(groups[cluster], reply.results, strict=True))

        failure: Exception | None = None
        try:
            async with asyncio.TaskGroup() as group:
                for cluster in groups:
                    group.create_task(wait_at(cluster))
        except* MoleculeError as errors:
            failure = errors.exceptions[0]
        if failure is not None:
            raise failure
        return d.AwaitReply(results=[results[name] for name in request.executions])

    def _has_sites(self) -> bool:
        records = self._context.records
        return bool(records.all(SITES) or records.all(ATTACHMENTS))

    async def _clusters(self, call: ApiCall) -> Clusters | None:
        """Return the clusters for a signed-in caller. The hub refuses an anonymous one itself."""
        await self._freshness.require_current(self._barrier.within_s)
        try:
            actor = await self._guard.authenticator.authenticate(call.credentials)
        except MoleculeError:
            async with self._guard.audited(call):
                raise
        if actor.kind is ActorKind.ANONYMOUS:
            return None
        return Clusters(self._service, self._context.records.all(SITES), actor, call.credentials)

    async def _with_uncovered_sites(
        self, request: _Request, name: str, reply: d.ReadReply
    ) -> d.ReadReply:
        """Add `sites_not_covered` to a reply of the hub. This never fails the served request."""
        declared = self._hub_only.get((name, isinstance(request, d.ActRequest)))
        if declared is None or request.credentials.site not in ("", HUB):
            return reply
        if isinstance(request, d.ActRequest):
            with contextlib.suppress(MoleculeError):
                await self._barrier.catch_up()  # Another node may have just attached a site.
        if not self._topology.attached():
            return reply
        (operation, coverage), clusters = declared, await self._clusters_if_known(request)
        call = ApiCall(operation, request.id, _arguments(request), request.credentials)
        if entries := uncovered_sites(self._context, call, coverage, clusters):
            view = lossless_json.loads_stored(reply.json)
            reply.json = lossless_json.dumps(view | {"sites_not_covered": entries})
        return reply

    async def _with_held_sites(self, request: d.ActRequest, reply: d.ReadReply) -> d.ReadReply:
        """Add `site_warnings` to a change that rolls out. This never fails the served request."""
        operation = self._rolling_out.get(request.action)
        if operation is None or request.credentials.site not in ("", HUB):
            return reply
        if not self._has_sites():
            return reply
        call = ApiCall(operation, request.id, _arguments(request), request.credentials)
        resource = self._topology.resource(call)
        environment = resource.environment or call.name.partition("/")[0]
        clusters = await self._clusters_if_known(request)
        view = lossless_json.loads_stored(reply.json)
        warnings = held_changes.warnings(
            self._context, environment, resource.process, view, clusters
        )
        changed = view.get("environment") or environment
        warnings += await held_changes.unset_values(self._context, operation, changed, clusters)
        if warnings:
            reply.json = lossless_json.dumps(view | {"site_warnings": warnings})
        return reply

    async def _clusters_if_known(self, request: _Request) -> Clusters | None:
        try:
            actor = await self._guard.authenticator.authenticate(request.credentials)
        except MoleculeError:
            return None
        return Clusters(self._service, self._context.records.all(SITES), actor, request.credentials)

    async def _send(self, request: _Request, cluster: str) -> d.ReadReply:
        request.credentials.site = "" if cluster == HUB else cluster
        if isinstance(request, d.ReadRequest):
            return await self._service.read(request)
        return await self._service.act(request)

    async def _serve(self, request: _Request, name: str) -> d.ReadReply:
        operation, named = self._operations.get(name), request.credentials.site
        is_action = isinstance(request, d.ActRequest)
        if operation is None or is_action != isinstance(operation, ActionOperation):
            return await self._send(request, named or HUB)
        owner = ""
        if operation.scope is Scope.DEAD_LETTER:
            request.id, _, owner = request.id.partition(owners.AT_SITE)
            if owner and named not in ("", owner):
                raise InvalidInput(f"the dead letter is at site {owner}, not at {named}")
        is_standing = operation.relay is not None and operation.relay.reach is Reach.STANDING
        is_order = is_standing and named not in ("", HUB)
        if is_order and isinstance(request, d.ActRequest) and self._has_sites():
            return await self._order_at_site(operation, request, named)
        if named or not (owner or self._has_sites()):
            return await self._send(request, named or HUB)
        call = ApiCall(operation, request.id, _arguments(request), request.credentials)
        if clusters := await self._clusters(call):
            clusters.fresh = isinstance(request, d.ReadRequest) and request.fresh
            if is_action:
                await self._barrier.catch_up()  # Another node may have just attached a site.
            if (view := await self._route(clusters, call, request, owner)) is not None:
                return d.ReadReply(json=lossless_json.dumps(view), age_ms=clusters.age_ms)
        return await self._send(request, HUB)

    async def _order_at_site(
        self, operation: Operation, request: d.ActRequest, site: str
    ) -> d.ReadReply:
        call = ApiCall(operation, request.id, _arguments(request), request.credentials)
        at_hub = replace(call, credentials=addressed(request, HUB).credentials)
        clusters, resource = await self._clusters(at_hub), self._topology.resource(call)
        if clusters is None or site not in self._topology.running(resource.environment):
            return await self._send(request, site)
        if operation.scope is Scope.PROCESS:
            call = replace(call, arguments={**call.arguments, "environment": resource.environment})
        orders = OrderRecorder(self._context, clusters.actor, call, resource)
        return await actions.apply_at_site(orders, site, self._send(request, site))

    async def _route(
        self, clusters: Clusters, call: ApiCall, request: _Request, owner: str
    ) -> Json | None:
        operation, is_action = call.operation, isinstance(request, d.ActRequest)
        scope = operation.scope
        if not owner and not policy.allows_somewhere(
            policy.at_any_site(clusters.actor), operation.permission
        ):
            return None
        if scope in owners.SCOPES:
            site = owner or await self._owners.find(clusters, scope, call.name, is_change=is_action)
            view = await self._at_site(clusters, request, site)
            if view and operation.response is DeadLetterPage:
                view["items"] = [
                    owners.with_qualified_id(tagged(one, site)) for one in view["items"]
                ]
            return owners.with_qualified_id(view) if view and scope is Scope.DEAD_LETTER else view
        if scope in (Scope.BULK_SELECTION, Scope.BULK_ACTION):
            return await self._bulk_action(clusters, call)
        if operation is LIST_CREDENTIALS:
            attached = self._topology.attached()
            return await credentials.list_with_sites(self._context.calls, clusters, call, attached)
        if not is_action and (layout := states.LAYOUTS.get(operation.response)):
            return await self._reads.state(clusters, call, layout)
        if not is_action and scope is Scope.FILTERED:
            return await self._reads.listing(clusters, call)
        view = await self._follow_environment(clusters, call, request)
        left_out = self._topology.not_resumed(call, self._topology.resource(call))
        if left_out := [one for one in left_out if clusters.permits(one["site"], READ_SITE)]:
            view = view or clusters.decode(await self._send(request, HUB), HUB)
            results = view.get("site_results") or Replies({HUB: view}).results()
            return view | {"site_results": [*results, *left_out]}
        return view

    async def _at_site(self, clusters: Clusters, request: _Request, site: str) -> Json | None:
        if site == HUB:
            return None
        return tagged(clusters.decode(await self._send(request, site), site), site)

    async def _bulk_action(self, clusters: Clusters, call: ApiCall) -> Json | None:
        if call.operation.scope is Scope.BULK_SELECTION:
            return await self._bulk_actions.start(clusters, call)
        if isinstance(call.operation, ActionOperation):
            return await self._bulk_actions.stop(clusters, call)
        if call.operation is GET_BULK_ACTION:
            return await self._bulk_actions.progress(clusters, call.name)
        parts = await self._bulk_actions.parts(clusters, call.name)
        page = await self._reads.page(clusters, call, list(parts.views)) if parts.views else None
        if page is not None:
            page["sites_not_answered"] += parts.omissions()["sites_not_answered"]
        return page

    async def _follow_environment(
        self, clusters: Clusters, call: ApiCall, request: _Request
    ) -> Json | None:
        operation, resource = call.operation, self._topology.resource(call)
        if operation is PURGE_QUEUE and is_outbox(call.name.partition("/")[2]):
            return None  # `site outbox` lists only the hub's events, so the sites' must stay.
        reach = operation.relay.reach if operation.relay else Reach.ONE
        if operation.response is ConnectionShape or operation is TEST_CONNECTION:
            targets = self._topology.using(resource.environment, call.name.partition("/")[2])
        else:
            targets = self._topology.running(resource.environment, resource.process)
        unconfirmed: list[str] = []
        if reach is not Reach.ONE:
            unconfirmed = await self._topology.unconfirmed(resource.environment, targets)
            unconfirmed += self._topology.dropped_targets(call, resource)
            targets += unconfirmed
        if targets == [HUB]:
            return None
        if HUB in targets and reach is Reach.ONE:
            # Programs rely on the hub serving what it runs itself, so it only names the others.
            view = clusters.decode(await self._send(request, HUB), HUB)
            return view | {
                "also_runs_at": [one for one in targets[1:] if clusters.permits(one, READ_SITE)]
            }
        if not targets and reach is Reach.STANDING:
            return None  # Nothing runs yet, and the first site will start with the hub's record.
        await self._require_permission(clusters, call, resource, targets)
        if operation.scope is Scope.PROCESS and isinstance(request, d.ActRequest):
            # A site may have a process of the same name in an environment of its own.
            call = replace(call, arguments={**call.arguments, "environment": resource.environment})
            request.json = lossless_json.dumps(call.arguments)
        if reach is Reach.ONE or not targets:
            return await self._at_site(clusters, request, only_site(targets, resource))
        return await actions.apply_everywhere(
            clusters,
            call,
            resource,
            targets,
            unconfirmed,
            context=self._context,
            is_standing=reach is Reach.STANDING,
        )

    async def _require_permission(
        self, clusters: Clusters, call: ApiCall, resource: Resource, targets: Sequence[str]
    ) -> None:
        """Refuse a caller without rights in the environment, before an error names its sites."""
        permission = call.operation.permission
        if not any(
            clusters.permits(one, permission, resource.environment) for one in (HUB, *targets)
        ):
            async with self._guard.audited(call) as audited:
                audited.actor = clusters.actor
                raise policy.denial(clusters.actor, permission, policy.describe(resource))


def _arguments(request: _Request) -> Json:
    if isinstance(request, d.ReadRequest):
        return dict(request.query)
    return lossless_json.loads_stored(request.json) if request.json else {}
