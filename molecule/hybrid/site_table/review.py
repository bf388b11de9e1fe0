"""Validate an edit of the table, and plan or deploy it like any other change to the settings."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, Self

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.records.credential import CredentialName
from molecule.definition.resources import settings_tree
from molecule.hybrid.deployment import site_credentials
from molecule.hybrid.deployment.site_placement import list_sites
from molecule.hybrid.records import SITES
from molecule.hybrid.site_table import edits
from molecule.hybrid.site_table.columns import ABSENT, Columns
from molecule.hybrid.site_table.edits import Change, Edit, Row
from molecule.hybrid.site_table.queries import SiteTable
from molecule.model.codec import lossless_json, stored_settings
from molecule.model.design_tasks import Task
from molecule.model.errors import ApprovalRequired, Conflict, InvalidInput, LimitExceeded
from molecule.model.hybrid.site_cells import CellProblem
from molecule.model.operations.deployments import APPLY, PLAN_APPLY
from molecule.model.operations.hybrid.sites import DELETE_SITE_CREDENTIAL, SET_SITE_CREDENTIAL
from molecule.model.schemas.access.outbound import NewGrant
from molecule.model.settings import site_overrides
from molecule.node.access import version_permissions
from molecule.node.access.records.promotion_records import settings_digest
from molecule.node.actions.deployments.apply_plan import ApplyPlanner
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.resources import credentials
from molecule.node.moves import missing_values, site_holds
from molecule.node.operation_handlers import ActionCall
from molecule.node.tenants.named_processes import SettingsChange
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_PROBLEMS_LISTED_MAX: Final = 20
_PROBLEMS_MAX: Final = 200


@dataclass(slots=True)
class Review:
    """One request's edit, compared with the settings that `base` identifies."""

    table: SiteTable
    call: ActionCall[Any]
    base: str
    columns: Columns
    deployed: w.Deployed
    edit: Edit

    @classmethod
    async def start(
        cls,
        table: SiteTable,
        call: ActionCall[Any],
        rows: Sequence[Row],
        *,
        attached: Collection[str],
        problems: Sequence[CellProblem] = (),
    ) -> Self:
        """Compare and validate the rows. `attached` may include a site that is being added."""
        context, environment = table.context, call.name
        base = settings_digest(context.state(), environment)
        columns, deployed = await table.columns(call.actor, environment)
        if not base:
            raise Conflict(f"nothing has been applied to {environment}: run `molecule apply` first")
        if call.arguments.get("base", "") not in ("", base):
            raise Conflict(
                f"nothing was changed, because the settings of {environment} have changed since "
                "the plan: review the edit again"
            )
        edit = edits.compare(
            rows,
            columns,
            sites={*context.records.all(SITES), *attached},
            own_credentials=site_credentials.own_credentials(context.records, environment),
        )
        edit.problems[:0] = problems
        review = cls(table, call, base, columns, deployed, edit)
        review._require_permissions()
        await review._check_connections(attached)
        review._check_credentials()
        edit.credentials = list(map(review._with_kept_value, edit.credentials))
        review._warn_about_sites(attached)
        return review

    def _require_permissions(self) -> None:
        actor, environment = self.call.actor, self.call.name
        if self.call.arguments.get("plan"):
            policy.require(actor, PLAN_APPLY.permission, Resource(environment))
            return
        for change in self.edit.credentials:
            operation = DELETE_SITE_CREDENTIAL if change.becomes is ABSENT else SET_SITE_CREDENTIAL
            policy.require(actor, operation.permission, Resource(environment))
        if self.edit.settings:
            policy.require(actor, APPLY.permission, Resource(environment))
            connections = {change.column.connection for change in self.edit.settings} - {""}
            version_permissions.require_connections(actor, environment, connections)

    def _after(self) -> dict[str, Any]:
        sites = {**self.columns.sites, **self.edit.overrides(self.columns)}
        return {**self.columns.settings, "sites": {x: own for x, own in sites.items() if own}}

    async def _check_connections(self, attached: Collection[str]) -> None:
        """Report the settings that the site, or the next build at the hub, would refuse."""
        after, edit = self._after(), self.edit
        overridden = {x for own in after["sites"].values() for x in own.get("connections", {})}
        names = defaultdict[str, set[str]](set)
        for change in edit.settings:
            if change.site in after["sites"]:
                names[change.site] |= overridden
            if change.site in attached and change.column.connection:
                names[change.site].add(change.column.connection)
        # A cell that could not be read would also be reported as missing.
        unread = {problem.site for problem in edit.problems}
        connections = [
            (site, name, site_overrides.for_site(after, site)["connections"].get(name, {}))
            for site in sorted(names.keys() - unread)
            for name in sorted(names[site])
        ]
        checked = await self.table.tasks.run(
            Task.CHECK_SITE_SETTINGS, {"connections": connections}, deployed=self.deployed
        )
        warned = defaultdict[str, list[str]](list)
        for each in checked["findings"]:
            site, message = each["site"], "; ".join(filter(None, (each["what"], each["hint"])))
            if each["is_error"]:
                edit.problems.append(CellProblem(edit.rows[site], site, each["where"], message))
            else:
                warned[f"{each['where']}: {message}"].append(site)
        edit.warnings += (f"{list_sites(sites)}: {text}" for text, sites in warned.items())

    def _check_credentials(self) -> None:
        edit, after = self.edit, replace(self.columns, settings=self._after())
        unused = defaultdict[str, list[str]](list)
        for change in edit.credentials:
            if change.becomes is ABSENT:
                continue
            try:
                credentials.read_value({"value": change.becomes}, self.table.context.config.limits)
            except LimitExceeded as error:
                row = edit.rows[change.site]
                edit.problems.append(
                    CellProblem(row, change.site, change.column.key, error.message)
                )
            if change.column.name not in after.credentials_used(change.site):
                unused[change.column.key].append(change.site)
        edit.warnings += (
            f"no connection names {key} at {list_sites(sites)}; check its spelling"
            for key, sites in unused.items()
        )

    def _with_kept_value(self, change: Change) -> Change:
        """Show that a change replaces a credential which the site kept during a recovery."""
        ledger = site_holds.ledger(self.table.context.state(), change.site, self.call.name)
        is_kept = change.column.name in ledger.kept_credentials
        return replace(change, was="(kept at the site)") if is_kept else change

    def _warn_about_sites(self, attached: Collection[str]) -> None:
        edit, after = self.edit, self._after()["sites"]
        changes = (*edit.settings, *edit.credentials)
        idle = sorted({x.site for x in changes if x.becomes is not ABSENT} - set(attached))
        if idle:
            edit.warnings.append(
                f"{self.call.name} is not attached to {list_sites(idle)}, so nothing changes there "
                "until it is"
            )
        # Two sites that read the same source would both process its rows.
        for column in filter(self.columns.is_address, self.columns.shown):
            own = {site: column.value_in(after.get(site, {})) for site in attached}
            inheriting = sorted(x for x in edit.rows if own.get(x) is ABSENT)
            is_per_site = any(value is not ABSENT for value in own.values()) or any(
                change.column == column for change in edit.settings
            )
            if inheriting and is_per_site:
                shared = self.columns.view(column)["shared"]
                outcome = f"so the shared {shared} applies" if shared else "and none is shared"
                edit.warnings.append(
                    f"{column.key} is empty for {list_sites(inheriting)}, {outcome}"
                )

    async def warn_about_new_site(self, site: str, warnings: Sequence[str]) -> None:
        """Add the warnings of a site's attachment, as they apply once its cells are stored."""
        context = self.table.context
        arguments = (context.state(), context.sources, self.call.name, [site])
        without_cells = await missing_values.of_deployed(*arguments)
        self.edit.warnings += (each for each in warnings if each not in without_cells)
        self.edit.warnings += await missing_values.of_deployed(*arguments, self._after())

    def _change(self) -> tuple[dict[str, bytes], SettingsChange]:
        environment, tree = self.call.name, {"sites": self.edit.overrides(self.columns)}
        files = {f"environments/{environment}.yaml": settings_tree.to_file(environment, tree)}
        return files, SettingsChange(
            processes=(),
            settings_digest=self.base,
            deployed=self.deployed,
            changes_settings=True,
            instead_of="",
            trigger_on=None,
            edit=_without_empty_sites,
        )

    async def plan(self, planner: ApplyPlanner, remainder: str) -> dict[str, Any]:
        """Return a `SiteChangesShape`. `remainder` names what an approval does not cover."""
        if self.edit.problems or not self.edit.settings:
            return await self.view(applied=False)
        files, change = self._change()
        plan = await planner.plan(self.call.actor, self.call.name, files, named=change)
        self.edit.warnings += plan["warnings"] + _shared_grants(plan)
        if plan["needs_approval"] and remainder:
            self.edit.warnings.append(_send_again(remainder))
        return await self.view(applied=False) | {
            "needs_approval": plan["needs_approval"],
            "new_destinations": [
                {"site": each["site"], "destinations": new}
                for each in plan["sites"]
                if (new := _new_destinations(each["destinations"]))
            ],
        }

    def require_valid(self) -> None:
        """Raise `InvalidInput` with the problems, if there are any."""
        if problems := self._problems():
            lines = list(map(str, problems[:_PROBLEMS_LISTED_MAX]))
            if unlisted := len(problems) - len(lines):
                lines.append(f"and {unlisted} more")
            raise InvalidInput("\n".join(["nothing was changed:", *lines]))

    async def deploy(self, deployer: Deployer, remainder: str) -> None:
        """Deploy the addresses and values. Raises `ApprovalRequired` under a promotion rule."""
        if not self.edit.settings:
            return
        call, (files, change) = self.call, self._change()
        try:
            result = await deployer.apply(
                call.actor,
                call.name,
                files,
                within_s=call.within_s,
                reason=call.reason,
                named=change,
            )
        except ApprovalRequired as pending:
            if not remainder:
                raise
            message = f"{pending.message}; {_send_again(remainder)}"
            raise ApprovalRequired(message, **pending.facts) from None
        self.edit.warnings += result["warnings"] + _shared_grants(result)
        await call.wait_until_visible()

    async def credential_changes(self) -> list[c.AccessChange]:
        """Return the changes that set and delete the credentials. The sites need not exist yet."""
        context, changes = self.table.context, []
        for change in self.edit.credentials:
            name = CredentialName(self.call.name, change.column.name)
            if change.becomes is ABSENT:
                changes += site_credentials.changes_to_delete(name, change.site)
            else:
                changes += await site_credentials.changes_to_set(
                    context, name, change.site, change.becomes, self.call.actor
                )
        return changes

    def _problems(self) -> list[CellProblem]:
        return sorted(self.edit.problems, key=lambda problem: problem.row or 0)

    async def view(self, *, applied: bool) -> dict[str, Any]:
        """Return a `SiteChangesShape`."""
        edit = self.edit
        changes = sorted((*edit.settings, *edit.credentials), key=lambda change: change.site)
        return {
            "environment": self.call.name,
            "applied": applied,
            "base": self.base,
            "changes": [change.view(self.columns) for change in changes],
            "problems": [problem._asdict() for problem in self._problems()[:_PROBLEMS_MAX]],
            "needs_approval": False,
            "new_destinations": [],
            "warnings": list(dict.fromkeys(edit.warnings)),
            "next_apply": edits.next_apply(self.call.name),
        }


def _shared_grants(view: Mapping[str, Any]) -> list[str]:
    grants = (NewGrant(**each) for each in view.get("granted", ()))
    return [f"this change grants the {each}" for each in grants if each.shared_with]


def _send_again(remainder: str) -> str:
    return (
        f"the request for approval holds only the addresses and values, so {remainder} will not be "
        "stored until you repeat this edit after the approval"
    )


def _new_destinations(rows: Sequence[Mapping[str, Any]]) -> list[str]:
    new = (row for row in rows if row["is_new"])
    return sorted({f"{row['name']}:{row['port']}" if row["port"] else row["name"] for row in new})


def _without_empty_sites(settings: bytes) -> bytes:
    stored = lossless_json.loads_stored(settings)
    if sites := {site: own for site, own in stored.pop("sites", {}).items() if own}:
        stored["sites"] = sites
    return stored_settings.encode(stored)
