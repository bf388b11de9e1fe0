"""Edit the table of an environment's sites, and add a site to it."""

from dataclasses import replace
from typing import Any

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.hybrid.deployment.actions import attached_sites
from molecule.hybrid.link import removed_sites
from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.records import REMOVED_SITES, SITES
from molecule.hybrid.site_table import sheet
from molecule.hybrid.site_table.edits import Row
from molecule.hybrid.site_table.queries import SiteTable
from molecule.hybrid.site_table.review import Review
from molecule.model.errors import (
    AlreadyExists,
    Conflict,
    InvalidInput,
    MoleculeError,
    OutcomeUnknown,
)
from molecule.model.hybrid.site_cells import CellProblem
from molecule.model.operations.hybrid.moves import (
    EXTEND_ATTACHMENT,
    PLAN_SITE_LABELS,
    ExtendAttachmentArguments,
)
from molecule.model.operations.hybrid.site_table import (
    ADD_SITE_TO_TABLE,
    EDIT_SITE_TABLE,
    EXPORT_SITE_TABLE,
    EditTableArguments,
    NewSiteArguments,
)
from molecule.model.operations.hybrid.sites import (
    ADD_SITE,
    ATTACH_ENVIRONMENT,
    AddSiteArguments,
    LabelSiteArguments,
)
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.actions.deployments.apply_plan import ApplyPlanner
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.moves import site_holds
from molecule.node.operation_handlers import ActionCall, View, handles_action


class SiteTableActions:
    """Changes the table, on any voter of a hub.

    Invariant: everything is validated and encrypted before the first commit. The settings come
    first, because only they can still be refused.
    """

    def __init__(self, table: SiteTable, deployer: Deployer, planner: ApplyPlanner) -> None:
        self._table, self._deployer, self._planner = table, deployer, planner
        self._context, self._records = table.context, table.context.records

    @handles_action(EDIT_SITE_TABLE)
    async def _edit(self, call: ActionCall[EditTableArguments]) -> View:
        rows, problems = _rows(call.arguments)
        attached = attached_sites(self._records, call.name)
        review = await Review.start(self._table, call, rows, attached=attached, problems=problems)
        remainder = "the credentials" if review.edit.credentials else ""
        if call.arguments.get("plan"):
            return await review.plan(self._planner, remainder)
        review.require_valid()
        changes = await review.credential_changes()
        await review.deploy(self._deployer, remainder)
        try:
            if changes:
                await commit(self._context, *changes, by=call.actor)
        except MoleculeError as error:
            raise _interrupted(review, remainder, error) from error
        return await review.view(applied=True)

    @handles_action(ADD_SITE_TO_TABLE)
    async def _add(self, call: ActionCall[NewSiteArguments]) -> View:
        environment, site, state = call.name, call.arguments["name"], self._context.state()
        labels, is_named, warnings = await self._check_new_site(call)
        attached = {*attached_sites(self._records, environment), site}
        rows = [Row(None, site, call.arguments["cells"])]
        review = await Review.start(self._table, call, rows, attached=attached)
        await review.warn_about_new_site(site, warnings)
        review.edit.warnings += site_holds.outdated_warnings(state, environment)
        review.edit.warnings += (
            f"the labels also attach {name}, whose settings for {site} this request does not set"
            for name, attachment in self._records.all(ATTACHMENTS).items()
            if name != environment and attachment.includes(site, labels)
        )
        deployed = sorted(each.process for each in state.deployed_in(environment))
        view: dict[str, Any] = {
            "site": site,
            "labels": labels,
            "attached_by": "name" if is_named else "labels",
            "processes": [name for name in deployed if state.runs_at(environment, name, site)],
            "token": None,
            "expires_at_ms": None,
            "addresses": [],
        }
        remainder = "the site and its credentials"
        if call.arguments.get("plan"):
            return await review.plan(self._planner, remainder) | view
        review.require_valid()
        await review.credential_changes()  # Fails now if they cannot be encrypted.
        # The site gets no token before its settings, so it never starts with shared addresses.
        await review.deploy(self._deployer, remainder)
        try:
            added = await self._register(call, review, is_named=is_named)
        except MoleculeError as error:
            raise _interrupted(review, remainder, error) from error
        view |= {name: added[name] for name in ("token", "expires_at_ms", "addresses")}
        return await review.view(applied=True) | view

    async def _check_new_site(
        self, call: ActionCall[NewSiteArguments]
    ) -> tuple[dict[str, str], bool, list[str]]:
        """Return the site's labels, whether the attachment must name it, and any warnings."""
        environment, site, arguments = call.name, call.arguments["name"], call.arguments
        policy.require(call.actor, ADD_SITE.permission, Resource())
        policy.require(call.actor, EXPORT_SITE_TABLE.permission, Resource(environment))
        # This validates the name and the labels before the settings are changed.
        request = LabelSiteArguments(labels=arguments["labels"], remove=[])
        plan = await self._context.api.act(call.actor, PLAN_SITE_LABELS, site, request)
        attachment = self._records.get(ATTACHMENTS, environment)
        if attachment is None:
            raise Conflict(
                f"{environment} is not attached to sites; the first attachment moves its work, so "
                f"review that with `molecule site attach {environment} --plan`"
            )
        record = self._records.get(SITES, site)
        if record and record.enrolment:
            raise AlreadyExists(f"site {site} already exists; edit its row, or choose another name")
        if record and not arguments.get("renew"):
            raise AlreadyExists(
                f"site {site} already exists, but has not enrolled; renew it to replace its token"
            )
        is_reused = not record and self._records.version(REMOVED_SITES, site)
        if is_reused and not arguments.get("keep_overrides"):
            await removed_sites.require_no_overrides(self._context, site)
        labels = (record.labels if record else {}) | arguments["labels"]
        is_named = not replace(attachment, sites=()).includes(site, labels)
        if is_named:
            policy.require(call.actor, ATTACH_ENVIRONMENT.permission, Resource(environment))
        return labels, is_named, plan["warnings"]

    async def _register(
        self, call: ActionCall[NewSiteArguments], review: Review, *, is_named: bool
    ) -> View:
        environment, site = call.name, call.arguments["name"]
        arguments = AddSiteArguments(
            labels=call.arguments["labels"],
            lifetime_ms=call.arguments["lifetime_ms"],
            renew=call.arguments.get("renew", False),
            keep_overrides=True,
        )
        api = self._context.api
        added: View = await api.act(call.actor, ADD_SITE, site, arguments, reason=call.reason)
        if changes := await review.credential_changes():
            await commit(self._context, *changes, by=call.actor)
        if is_named:
            extension = ExtendAttachmentArguments(sites=[site])
            await api.act(call.actor, EXTEND_ATTACHMENT, environment, extension, reason=call.reason)
        return added


def _rows(arguments: EditTableArguments) -> tuple[list[Row], list[CellProblem]]:
    text, cells = arguments.get("csv"), arguments.get("cells")
    if text is not None and cells is None:
        return sheet.read(text)
    if cells is not None and text is None:
        return [Row(None, site, own) for site, own in cells.items()], []
    raise InvalidInput("send either `csv` or `cells`", field="csv")


def _interrupted(review: Review, remainder: str, error: MoleculeError) -> MoleculeError:
    if not review.edit.settings:
        return error
    return OutcomeUnknown(
        f"the addresses and values were deployed, but {remainder} may not be stored "
        f"({error.message}); repeat the edit to complete it"
    )
