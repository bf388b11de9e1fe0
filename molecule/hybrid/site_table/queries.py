"""Serve the table of an environment's sites from what the hub holds, without calling any site."""

import asyncio
from collections.abc import Collection, Mapping
from typing import Any

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.state.records.credential import CredentialName
from molecule.hybrid.deployment import site_credentials
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring import site_facts
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.site_table import edits, rows, sheet
from molecule.hybrid.site_table.columns import Columns
from molecule.model.codec import lossless_json
from molecule.model.design_tasks import Task
from molecule.model.errors import Conflict, NotFound
from molecule.model.hybrid.deployment import READ_ROLLOUT, RolloutQuery
from molecule.model.operations.hybrid.site_table import EXPORT_SITE_TABLE, GET_SITE_TABLE
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.access.request_guard import current_caller
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.wire.v1 import worker_pb2 as w


class SiteTable:
    """Reads the table, on any voter of a hub."""

    def __init__(self, context: HybridContext, deployed: DeployedFiles) -> None:
        self.context, self._deployed = context, deployed
        self.tasks = WorkerTasks(context.ask_worker)

    async def columns(self, actor: Actor, environment: str) -> tuple[Columns, w.Deployed]:
        """Return the columns, and the settings and files from which they are derived."""
        context = self.context
        if context.config.hub is None:
            raise Conflict("this cluster is not a hub: use the hub's context")
        is_attached = environment in context.records.all(ATTACHMENTS)
        if environment not in context.state().environments and not is_attached:
            raise NotFound(f"there is no environment {environment}: `molecule apply` creates one")
        deployed = await self._deployed.under(actor, environment, {})
        connections = await self.tasks.run(Task.DESCRIBE_SITE_SETTINGS, {}, deployed=deployed)
        own = site_credentials.own_credentials(context.records, environment)
        settings = lossless_json.loads_stored(deployed.settings or b"{}")
        return Columns(settings, connections, {name for _, name in own}), deployed

    async def rollout(self, environment: str) -> View:
        """Return the rollout, which is empty if the environment has no sites."""
        query = RolloutQuery(environment=environment)
        try:
            return (await self.context.calls.call_leader(READ_ROLLOUT, query)).view
        except NotFound:
            return {"sites": []}

    @handles_read(EXPORT_SITE_TABLE)
    async def _export(self, environment: str, _query: Mapping[str, str]) -> View:
        columns, _ = await self.columns(current_caller(), environment)
        sites = sorted({*attached_sites(self.context.records, environment), *columns.sites})
        return {"environment": environment, "csv": sheet.write(columns, sites)}

    @handles_read(GET_SITE_TABLE)
    async def _get(self, environment: str, _query: Mapping[str, str]) -> View:
        context, actor = self.context, current_caller()
        columns, _ = await self.columns(actor, environment)
        rollout = await self.rollout(environment)
        attached = {each["site"]: each for each in rollout["sites"]}
        dropped = {each["site"]: each for each in dropped_sites.views(context.records, environment)}
        own = site_credentials.own_credentials(context.records, environment)
        names = sorted({*attached, *dropped, *columns.sites, *(site for site, _ in own)})
        query = site_facts.FactsQuery(environment=environment, sites=tuple(names))
        facts = (await context.calls.call_leader(site_facts.READ_FACTS, query)).view
        may_export = policy.allows(actor, EXPORT_SITE_TABLE.permission, Resource(environment))
        shown = [each for each in columns.shown if may_export or each.kind == "credential"]
        state = context.state()
        builder = rows.RowBuilder(
            columns,
            shown,
            own,
            shared={
                x.name for x in shown if CredentialName(environment, x.name) in state.credentials
            },
            connections_of=self._connections_by_process(environment),
        )
        items: list[dict[str, Any]] = []
        for name in names:
            reported = facts.get(name) or site_facts.of_missing_site(name)
            items.append(builder.row(name, reported, attached.get(name), dropped.get(name)))
            await asyncio.sleep(0)
        return {
            "environment": environment,
            "attached": environment in context.records.all(ATTACHMENTS),
            "settings_hidden": not may_export,
            "next_apply": edits.next_apply(environment),
            "columns": list(map(columns.view, shown)),
            "other_columns": list(map(columns.view, columns.others)) if may_export else [],
            "rows": items,
        }

    def _connections_by_process(self, environment: str) -> dict[str, Collection[str]]:
        state = self.context.state()
        return {
            each.process: {x.connection for x in state.versions[each.process, each.version].gates}
            for each in state.deployed_in(environment)
        }
