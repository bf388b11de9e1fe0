"""Promote and roll back: the same version elsewhere, or the one before, and never by accident."""

from typing import Any

import pytest

from molecule.access.policy import ADMIN
from molecule.api.schemas.versions import Activated
from molecule.model.errors import (
    Conflict,
    InvalidProcess,
    NotFound,
    OutcomeUnknown,
)
from molecule.model.naming.ids import ProcessName
from molecule.node.replication.proposer import GroupResult
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node import gateway_fixture
from tests.adapters.node.deployment_site import DEV, GREET, ORDERS, Site, repository
from tests.adapters.node.one_node import WITHIN_S, OneNode

PROCESS = ProcessName("greet")
TEXTS = [GREET.replace("Hello", word) for word in ("Hello", "Good day", "Good night")]
TO_PROD = {"from_environment": "dev", "environment": "prod"}


class Acting(Site):
    """A site whose versions people move."""

    async def promote(self, process: str = "greet", **fields: Any) -> Any:
        return await self.versions.promote(ADMIN, process, TO_PROD | fields, within_s=WITHIN_S)

    async def roll_back(self, process: str = "greet", **fields: str) -> Any:
        where = {"environment": "dev"} | fields
        return await self.versions.roll_back(ADMIN, process, where, within_s=WITHIN_S)

    async def greets(self, *texts: str, environment: str = "dev") -> list[str]:
        """Apply these texts one after the other; their versions."""
        return [(await self.apply(environment, greet=text))["greet"] for text in texts]

    def active(self, environment: str = "dev", process: str = "greet") -> str:
        return self.node.state.deployments[environment, ProcessName(process)].version


async def test_the_very_version_becomes_active_elsewhere(node: OneNode) -> None:
    site = Acting(node)
    (old,) = await site.greets(TEXTS[0], environment="prod")
    (new,) = await site.greets(TEXTS[1])
    versions = len(node.state.versions)
    done = await site.promote()
    assert set(done) == set(Activated.model_fields) - {"site_warnings"}  # The router adds those.
    assert (done["version"], done["replaced"], done["warnings"]) == (new, old, [])
    assert site.active("prod") == new
    assert len(node.state.versions) == versions


async def test_the_trigger_is_as_the_environment_says(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    await site.apply("prod", settings=DEV.replace("dev", "prod").replace("on}", "off}"))
    assert (await site.promote("orders"))["trigger_on"] is False
    await site.apply("prod")
    assert (await site.promote("orders"))["trigger_on"] is True


async def test_a_promotion_switches_the_trigger_and_the_next_one_keeps_it(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    settings = "environment: prod\nconnections: {desk: {base_url: 'https://desk.example.com'}}\n"
    await site.apply("prod", orders="", settings=settings)
    for wanted, is_on in ((None, False), (True, True), (None, True), (False, False)):
        await site.promote("orders", trigger_on=wanted)
        assert node.state.deployments["prod", ProcessName("orders")].trigger_on is is_on


async def test_an_environment_that_lacks_an_address_or_value_is_told_by_name(
    node: OneNode,
) -> None:
    site = Acting(node)
    reads = GREET.replace("& name", "& $environment.values.site & $environment.values.other")
    await site.apply(greet=reads, settings=DEV + "values: {site: A}\n")
    bare = "environment: prod\n"
    await site.apply("prod", orders="", settings=bare)
    with pytest.raises(InvalidProcess) as refused:
        await site.promote("orders")
    (finding,) = refused.value.findings
    assert str(finding).startswith(
        "environments/prod.yaml:1:1 connections.desk: base_url is missing"
    )
    with pytest.raises(InvalidProcess) as refused:
        await site.promote()
    assert [finding.where for finding in refused.value.findings] == ["values.site"]
    await site.apply("prod", orders="", settings=f"{bare}values: {{site: B}}\n")
    assert (await site.promote())["warnings"] == ["$environment.values.other is not set in prod"]


async def test_rollbacks_go_back_step_by_step_and_never_forward(node: OneNode) -> None:
    site = Acting(node)
    one, two, three = await site.greets(*TEXTS)
    assert (await site.roll_back())["replaced"] == three
    assert site.active() == two
    await site.roll_back()
    assert site.active() == one
    with pytest.raises(
        Conflict, match=f"before {one[:12]}; it replaced {two[:12]}: specify the version"
    ):
        await site.roll_back()
    await site.roll_back(version=three[:10], reason="the prices are right")
    assert site.active() == three
    told = list(node.state.controls.history.values())[-1]
    assert told.reason == "the prices are right"


async def test_a_rollback_to_where_nothing_leads_any_more_is_refused(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    gone = DEV.replace("desk:", "shop:").replace("triggers: {orders: on}\n", "")
    calm = "molecule: 2\nprocess: orders\nsteps:\n  - {id: see, type: log, message: hello}\n"
    await site.apply(orders=calm, settings=gone)
    with pytest.raises(InvalidProcess, match=r"connections\.desk: base_url is missing"):
        await site.roll_back("orders")


async def test_promote_and_rollback_refuse_a_stale_expected_version(node: OneNode) -> None:
    site = Acting(node)
    one, two = await site.greets(*TEXTS[:2])
    await site.greets(TEXTS[0], environment="prod")
    with pytest.raises(Conflict, match=f"dev runs version {two[:12]} of greet now, not {one}"):
        await site.promote(version=one)
    with pytest.raises(
        Conflict, match=f"prod runs version {one[:12]} now, not {two}: check the active version"
    ):
        await site.promote(instead_of=two)
    with pytest.raises(Conflict, match="check the active version and try again"):
        await site.roll_back(instead_of=one)
    assert (site.active(), site.active("prod")) == (two, one)


async def test_a_rollback_conflicts_with_an_apply_that_commits_first(node: OneNode) -> None:
    class Slow:
        """Somebody else's apply is committed first."""

        async def propose_with_retry(self, commands: Any, **options: Any) -> GroupResult:
            await site.greets(TEXTS[2])
            return await node.forwarder.propose_with_retry(commands, **options)

    site = Acting(node, Slow())
    await site.greets(*TEXTS[:2])
    with pytest.raises(Conflict, match="became active in the meantime"):
        await site.roll_back()
    assert len({site.active(), *await site.greets(TEXTS[2])}) == 1


async def test_a_rollback_with_an_unknown_outcome_is_not_proposed_again(node: OneNode) -> None:
    class Lossy:
        """Carries out what it is told, and its answer gets lost."""

        said = 0

        async def propose(self, commands: Any) -> GroupResult:
            self.said += 1
            await node.proposer.propose(commands)
            raise OutcomeUnknown("the answer got lost")

    lossy = Lossy()
    site = Acting(node)
    one, _, _ = await site.greets(*TEXTS)
    await site.roll_back()
    node.forwarder.propose = lossy.propose  # type: ignore[method-assign]  # loses answers from now on
    with pytest.raises(OutcomeUnknown):
        await site.roll_back()
    assert (site.active(), lossy.said) == (one, 1)


async def test_errors_of_promote_and_rollback_name_what_is_missing(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    with pytest.raises(NotFound, match="no environment prod; existing environments: dev, test"):
        await site.promote()
    with pytest.raises(NotFound, match="process greed is not deployed in environment dev"):
        await site.roll_back("greed")
    with pytest.raises(Conflict, match="no record of a version of greet that was active in dev"):
        await site.roll_back()


async def test_settings_alone_prepare_an_environment_for_what_is_promoted(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    assert await site.apply("prod", settings_only=True) == {}
    assert (await site.promote("orders"))["trigger_on"] is True
    old = site.active("prod", "orders")
    off = DEV.replace("dev", "prod").replace("on}", "off}")
    plan = await site.plan("prod", settings_only=True, greet=TEXTS[1], settings=off)
    assert [(one["process"], one["change"]) for one in plan["processes"]] == [
        ("orders", "switched")
    ]
    await site.apply("prod", settings_only=True, greet=TEXTS[1], settings=off)
    deployment = node.state.deployments["prod", ProcessName("orders")]
    assert (deployment.version, deployment.trigger_on) == (old, False)
    assert ("prod", PROCESS) not in node.state.deployments


async def test_settings_that_an_active_version_cannot_run_with_are_refused(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    calm = "molecule: 2\nprocess: orders\nsteps:\n  - {id: see, type: log, message: hello}\n"
    with pytest.raises(InvalidProcess, match=r"connections\.desk: base_url is missing"):
        await site.apply(orders=calm, settings="environment: dev\n", settings_only=True)


async def test_triggers_of_versions_that_left_meanwhile_are_not_switched(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    propose_with_retry = node.forwarder.propose_with_retry

    async def slowly(commands: Any, **options: Any) -> GroupResult:
        """Somebody else's version is committed first."""
        node.forwarder.propose_with_retry = propose_with_retry  # type: ignore[method-assign]  # once
        newer["is"] = (await site.apply(orders=ORDERS + "# newer\n"))["orders"]
        return await propose_with_retry(commands, **options)

    newer: dict[str, str] = {}
    node.forwarder.propose_with_retry = slowly  # type: ignore[method-assign]  # until the first call
    with pytest.raises(OutcomeUnknown, match="some triggers were not switched"):
        await site.apply(settings=DEV.replace("on}", "off}"), settings_only=True)
    assert site.active(process="orders") == newer["is"]


@pytest.mark.parametrize("action", ["apply", "promote", "rollback"])
async def test_a_node_applies_an_activation_before_it_responds(node: OneNode, action: str) -> None:
    site, gateway = Acting(node), gateway_fixture.GatewayFixture(node)
    await site.greets(TEXTS[0], environment="prod")
    await site.greets(TEXTS[0], TEXTS[1])
    index_before = node.state.index
    if action == "apply":
        files = repository("dev", {"greet": TEXTS[2]})
        request = d.ActRequest(
            credentials=gateway_fixture.ADMIN, action="apply", id="dev", files=files
        )
        await gateway.service.act(request)
    else:
        fields = TO_PROD if action == "promote" else {"environment": "dev"}
        await gateway.act(action, "greet", **fields)
    assert gateway.caught_up_to == node.state.index > index_before


async def test_a_promotion_needs_a_protected_connection(node: OneNode) -> None:
    site = Acting(node)
    await site.apply()
    desk = "base_url: 'http://desk.example.com', auth: {type: bearer}, credential: 'env:DESK'"
    settings = f"environment: prod\nconnections: {{desk: {{{desk}}}}}\n"
    await site.apply("prod", orders="", settings=settings)
    with pytest.raises(Conflict, match=r"connections\.desk: .* add `tls: off`"):
        await site.promote("orders")
    await site.apply("prod", orders="", settings=settings.replace("auth:", "tls: off, auth:"))
    await site.promote("orders")
