"""Membership operations through the gateway service of one node."""

import hashlib

import pytest

from molecule.model.errors import (
    Conflict,
    InvalidInput,
    NoLeader,
    NotFound,
    OutcomeUnknown,
    Unauthenticated,
)
from molecule.model.naming.ids import NodeId
from molecule.node.actions.administration import membership
from molecule.rpc.pki import certificates
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.gateway_fixture import GatewayFixture


async def test_a_token_is_shown_once_and_only_its_digest_is_kept(gateway: GatewayFixture) -> None:
    ca = certificates.create_authority(gateway.node.config.cluster)
    gateway.with_authority(ca)
    result = await gateway.act("token", "", lifetime_ms=60_000)
    kind, cluster, fingerprint, secret = result["token"].split("_", 3)
    assert (kind, cluster) == ("mjt", gateway.node.config.cluster)
    assert fingerprint == certificates.fingerprint(ca.certificate_pem)
    assert list(gateway.node.state.join_tokens) == [hashlib.sha256(secret.encode()).hexdigest()]


async def test_a_node_with_a_certificate_is_let_in_by_a_person(gateway: GatewayFixture) -> None:
    result = await gateway.act("admit_node", "pods-3")
    assert result == {"node": "pods-3", "role": "voter", "admitted": True}
    admission = gateway.node.state.admissions[NodeId("pods-3")]
    assert (admission.role, admission.gone) == ("voter", False)
    assert [token.used_by for token in gateway.node.state.join_tokens.values()] == ["pods-3"]


async def test_a_node_without_the_authoritys_key_says_who_has_it(gateway: GatewayFixture) -> None:
    gateway.with_authority(certificates.create_authority(gateway.node.config.cluster))
    await gateway.node.commit_command(
        register_node=c.RegisterNode(
            node="n2", life="1", slots=1, signs=True, http_address="10.0.0.2:7443"
        )
    )
    fields = {"cluster": gateway.node.config.cluster, "node": "n4", "role": "voter"}
    with pytest.raises(Conflict, match=r"join through n2 at https://10\.0\.0\.2:7443"):
        await gateway.act("join", "", **fields)


async def test_a_stranger_without_a_token_brings_nothing_into_the_log(
    gateway: GatewayFixture,
) -> None:
    gateway.membership._config = gateway.node.config.model_copy(update={"ca_key": "ca.key"})
    index = gateway.node.state.index
    fields = {
        "cluster": gateway.node.config.cluster,
        "secret": "guessed",
        "node": "n9",
        "role": "voter",
        "addresses": [],
        "node_request": "-",
        "gateway_request": "-",
    }
    with pytest.raises(Unauthenticated):
        await gateway.act("join", "", **fields)
    assert (gateway.node.state.index, gateway.caught_up) == (index, 1)


async def test_a_newcomer_of_another_cluster_is_refused(gateway: GatewayFixture) -> None:
    with pytest.raises(InvalidInput, match="'other'"):
        await gateway.act("join", "", cluster="other")


async def test_a_node_that_holds_work_does_not_leave(gateway: GatewayFixture) -> None:
    await gateway.node.start("e1")
    with pytest.raises(Conflict, match="drain it first"):
        await gateway.act("leave", "n1")
    assert gateway.changes == []


@pytest.mark.parametrize(
    ("dead", "ended", "reason"),
    [(True, False, "is up"), (False, True, "is lost")],
)
async def test_the_dead_flag_of_a_leave_must_match_the_state_of_the_node(
    gateway: GatewayFixture,
    dead: bool,
    ended: bool,
    reason: str,
) -> None:
    await gateway.node.commit_command(register_node=c.RegisterNode(node="n2", life="1", slots=1))
    if ended:
        await gateway.node.commit_command(report_node_death=c.ReportNodeDeath(node="n2", life="1"))
    with pytest.raises(Conflict, match=reason):
        await gateway.act("leave", "n2", dead=dead)


async def test_a_dead_worker_node_leaves_without_a_change_of_voters(
    gateway: GatewayFixture,
) -> None:
    await gateway.node.commit_command(register_node=c.RegisterNode(node="n2", life="1", slots=1))
    await gateway.node.commit_command(report_node_death=c.ReportNodeDeath(node="n2", life="1"))
    assert await gateway.act("leave", "n2", dead=True) == {"node": "n2", "left": True}
    assert (gateway.changes, "n2" in gateway.node.state.nodes) == ([], False)


async def test_an_admitted_node_that_never_joined_can_be_removed(
    gateway: GatewayFixture,
) -> None:
    made = c.CreateJoinToken(digest="d", role="voter", lifetime_ms=1_000)
    await gateway.node.commit_command(create_join_token=made)
    await gateway.node.commit_command(
        admit_node=c.AdmitNode(digest="d", node="n7", role="voter", request="r")
    )
    assert await gateway.act("leave", "n7") == {"node": "n7", "left": True}
    assert gateway.node.state.admissions[NodeId("n7")].gone


async def test_leadership_moves_only_to_a_voter(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound, match="voters are n1"):
        await gateway.act("transfer", "", to="n7")
    await gateway.act("transfer", "", to="n1")
    assert [change.transfer for change in gateway.changes] == ["n1"]


async def test_leadership_is_not_moved_to_who_leads_already(gateway: GatewayFixture) -> None:
    gateway.leader = "n1"
    answer = await gateway.act("transfer", "", to="n1")
    assert answer == {"asked": False, "to": "n1", "leads_already": True}
    assert gateway.changes == []


async def test_a_change_of_members_that_may_be_done_is_not_called_refused(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(membership, "_PAUSE_S", 0.001)
    gateway.change_fails = [OutcomeUnknown("the link broke"), NoLeader("none")]
    members = gateway.membership
    with pytest.raises(OutcomeUnknown, match="the last attempt failed with: none"):
        await members.transfer("n1", within_s=0.2)
    assert len(gateway.changes) > 1
