"""Test a connection at every site that uses it."""

import asyncio
from collections.abc import Mapping
from typing import Any, Final

from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.replies import MALFORMED, malformed
from molecule.hybrid.records import SITES
from molecule.hybrid.site_table.queries import SiteTable
from molecule.model.errors import Denied, LinkDown, MoleculeError, NotFound
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.connections import TEST_CONNECTION
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.operations.hybrid.site_table import TEST_AT_SITES
from molecule.model.schemas.hybrid.site_table import SiteTest
from molecule.node.operation_handlers import ActionCall, View, handles_action

_SHARE_OF_TIMEOUT: Final = 0.9
"""A site that hangs must leave time to return the other sites' results."""


class SiteConnectionTests:
    """Relays the ordinary test, so each site authorizes, audits and filters it as usual."""

    def __init__(self, table: SiteTable) -> None:
        self._table, self._context = table, table.context

    @handles_action(TEST_AT_SITES)
    async def _test(self, call: ActionCall[NoArguments]) -> View:
        context, state = self._context, self._context.state()
        environment, _, connection = call.name.partition("/")
        users = {
            each.process
            for each in state.deployed_in(environment)
            for gate in state.versions[each.process, each.version].gates
            if gate.connection == connection
        }
        if not users:
            raise NotFound(f"no process deployed in {environment} uses the connection {connection}")
        is_current = {HUB: True} if any(state.runs_here(environment, x) for x in users) else {}
        is_current |= {
            each["site"]: each["state"] == "deployed"
            for each in (await self._table.rollout(environment))["sites"]
            if any(state.runs_at(environment, process, each["site"]) for process in users)
        }
        if not is_current:
            raise NotFound(
                f"no site runs a process that uses {connection}; see `molecule site rollout "
                f"{environment}`"
            )
        with context.api.acting_as(call.actor, call.reason) as credentials:
            sites = context.records.all(SITES)
            clusters = Clusters(context.api.service, sites, call.actor, credentials)
            async with asyncio.TaskGroup() as group:
                tasks = {}
                for site in is_current:
                    tasks[site] = group.create_task(self._test_at(clusters, site, call.name))
                    await asyncio.sleep(0)
        items = [
            task.result().model_dump() | {"is_current": is_current[site]}
            for site, task in sorted(tasks.items())
        ]
        return {"environment": environment, "connection": connection, "items": items}

    async def _test_at(self, clusters: Clusters, site: str, name: str) -> SiteTest:
        if site != HUB and not (site in clusters.sites and clusters.sites[site].enrolment):
            return SiteTest(site=site, result="not_enrolled")
        within_s = self._context.config.limits.worker_reply_ms_max / 1000 * _SHARE_OF_TIMEOUT
        try:
            async with asyncio.timeout(within_s):
                replies = await clusters.act(TEST_CONNECTION, name, {site: {}})
        except TimeoutError:
            error = f"the site did not answer within {within_s:g} s"
            return SiteTest(site=site, result="unknown", error_code="timeout", error=error)
        if site in replies.errors:
            return of_error(site, replies.errors[site])
        try:
            return of_nodes(site, replies.views[site]["items"])
        except MALFORMED:
            return of_error(site, malformed(site))


def of_error(site: str, error: MoleculeError) -> SiteTest:
    """Return the result of a site that did not run the test."""
    fields = {"site": site, "error_code": error.code, "error": error.message}
    if isinstance(error, LinkDown):
        return SiteTest(result="offline", **fields)
    if isinstance(error, Denied) or policy_refusals.is_refusal(error):
        return SiteTest(result="refused", **fields)
    return SiteTest(result="not_deployed" if isinstance(error, NotFound) else "unknown", **fields)


def of_nodes(site: str, nodes: list[Mapping[str, Any]]) -> SiteTest:
    """Return a site's result, with the error of its first failed node."""
    failed = [node for node in nodes if node["result"] != "ok"]
    shown = (failed or nodes)[0]
    return SiteTest(
        site=site,
        result="failed" if failed else "ok",
        error_code=shown["error_code"],
        error=shown.get("error") or "",
        failed_stage=shown.get("failed_stage"),
        next_step=shown.get("next_step"),
        nodes_ok=len(nodes) - len(failed),
        nodes_total=len(nodes),
        duration_us=max(node["duration_us"] for node in nodes),
    )
