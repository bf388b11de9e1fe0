"""What a node says of an upgrade, and how one is made final."""

from dataclasses import replace
from itertools import count

import pytest

from molecule.cluster.rules import feature_gates, replay_table
from molecule.cluster.state.cluster_state import RULES_VERSION
from molecule.cluster.state.records.restore import Backup
from molecule.model.errors import Conflict, InvalidProcess, NeedsFinalize
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.node.certificates.expiry import CertificateExpiry
from molecule.node.documents import replica_locator
from molecule.node.documents.replica_locator import ReplicaLocator, ReplicaReport
from molecule.rpc.document_service import MissingDocuments
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.deployment_site import DEV, Site
from tests.adapters.node.gateway_fixture import GatewayFixture

DAY_MS = 86_400_000
NO_REFUSALS = w.WorkerReply(description=b'{"refusals": []}')
NEW = feature_gates.software_string("0.2.0")


def begin_old(gateway: GatewayFixture) -> None:
    """As if 0.1.0 had begun this cluster."""
    gateway.node.state.rules_version = replay_table.FIRST_RELEASE
    gateway.node.state.upgrades.clear()


async def register(gateway: GatewayFixture, name: str, software: str) -> None:
    """A voter that begins a new life."""
    life = f"{software} {len(gateway.node.state.nodes)}"
    await gateway.node.commit_command(
        register_node=c.RegisterNode(node=name, life=life, software=software, voter=True, slots=1)
    )


async def checks(gateway: GatewayFixture) -> dict[str, bool | None]:
    """What each check of `preflight` answered."""
    result = await gateway.act("upgrade_preflight", "")
    found = {check["check"]: check["ok"] for check in result["checks"]}
    assert result["may_upgrade"] is (False not in found.values())
    return found


async def test_an_upgrade_is_followed_and_made_final_when_the_last_node_is_new(
    gateway: GatewayFixture,
) -> None:
    begin_old(gateway)
    await register(gateway, "n1", NEW)
    await register(gateway, "n2", "0.1.0")
    result = await gateway.act("upgrade_status", "")
    assert [(node["id"], node["software"], node["rules"]) for node in result["nodes"]] == [
        ("n1", "0.2.0", RULES_VERSION),
        ("n2", "0.1.0", replay_table.FIRST_RELEASE),
    ]
    assert (result["final"], result["can_finalize"], result["waits_for"]) == (False, False, ["n2"])
    index = gateway.node.state.index
    with pytest.raises(NeedsFinalize, match="upgrade n2 first"):
        await gateway.act("upgrade_finalize", "")
    assert gateway.node.state.index == index, "an old node would stop at the command"
    await register(gateway, "n2", NEW)
    assert (await gateway.act("upgrade_status", ""))["can_finalize"]
    done = await gateway.act("upgrade_finalize", "", reason="a quiet week")
    assert done == {"rules": RULES_VERSION, "repeated": False}
    result = await gateway.act("upgrade_status", "")
    assert (result["final"], result["switches_on"]) == (True, [])
    assert result["upgrades"][-1]["reason"] == "a quiet week"


async def test_a_voter_with_an_unknown_version_blocks_finalizing_an_upgrade(
    gateway: GatewayFixture,
) -> None:
    begin_old(gateway)
    gateway.node.state.nodes.clear()
    with pytest.raises(NeedsFinalize, match="upgrade n1 first"):
        await gateway.act("upgrade_finalize", "")


async def test_a_sound_cluster_may_be_upgraded(gateway: GatewayFixture) -> None:
    await register(gateway, "n1", NEW)
    found = await checks(gateway)
    assert found.pop("backup") is None
    assert found.pop("voters") is None, "one voter alone: a pause"
    assert set(found) >= {"finalized", "versions", "log", "documents", "disk"}


async def test_an_environment_whose_alerts_reach_no_route_is_named(gateway: GatewayFixture) -> None:
    await register(gateway, "n1", NEW)
    assert "alert routes" not in await checks(gateway)
    route = "routes: {team: {by: webhook, connection: desk, alerts: [page]}}"
    await Site(gateway.node).apply(settings=DEV + route)
    gateway.node.replies = [NO_REFUSALS] * 3
    result = await gateway.act("upgrade_preflight", "")
    (check,) = (each for each in result["checks"] if each["check"] == "alert routes")
    assert check["ok"] is None
    assert check["told"].startswith("no route of test has `alerts`")


async def test_the_upgrade_check_lists_every_obstacle(gateway: GatewayFixture) -> None:
    begin_old(gateway)
    await register(gateway, "n1", NEW)
    await register(gateway, "n2", "0.1.0")
    await gateway.node.commit_command(drain_node=c.DrainNode(node="n1"))
    gateway.level = DiskPressure.NO_DOCUMENTS
    gateway.recheck_errors = [InvalidProcess(())]
    gateway.node.replies = [NO_REFUSALS]
    found = await checks(gateway)
    failed = {name for name, ok in found.items() if ok is False}
    assert failed >= {"finalized", "versions", "voters", "disk", "processes of test"}


async def test_processes_of_several_folders_are_not_held_against_it(
    gateway: GatewayFixture,
) -> None:
    gateway.recheck_errors = [Conflict("different texts")]
    gateway.node.replies = [NO_REFUSALS]
    assert (await checks(gateway))["processes of test"] is None


async def test_a_certificate_of_any_node_must_outlast_the_upgrade(gateway: GatewayFixture) -> None:
    now_ms = gateway.node.at_ms
    await register(gateway, "w1", NEW)
    gateway.expiries |= {
        "n1": CertificateExpiry("node", "/n1.pem", now_ms + 30 * DAY_MS),
        "w1": None,
    }
    assert (await checks(gateway))["certificate"] is None
    gateway.expiries["w1"] = CertificateExpiry("gateway", "/gateway.pem", now_ms + 3 * DAY_MS)
    result = await gateway.act("upgrade_preflight", "")
    found = [(one["ok"], one["told"]) for one in result["checks"] if one["check"] == "certificate"]
    assert found == [
        (True, "n1: node certificate /n1.pem is valid for 30 more days"),
        (False, "w1: gateway certificate /gateway.pem is valid for 3 more days"),
    ]
    assert not result["may_upgrade"]


async def test_the_certificate_of_a_node_that_left_holds_up_no_upgrade(
    gateway: GatewayFixture,
) -> None:
    gateway.expiries |= {"gone": CertificateExpiry("node", "", gateway.node.at_ms - DAY_MS)}
    assert (await checks(gateway)).get("certificate") is not False


async def test_a_backup_counts_while_it_is_new_and_proved(gateway: GatewayFixture) -> None:
    state, now_ms = gateway.node.state, gateway.node.at_ms
    assert (await checks(gateway))["backup"] is None
    state.backup = Backup("n1", "b1", made_at_ms=now_ms - DAY_MS)
    assert (await checks(gateway))["backup"] is None, "the backup has not been verified"
    state.backup = replace(state.backup, verified_at_ms=now_ms)
    assert (await checks(gateway))["backup"] is True
    gateway.node.at_ms += DAY_MS
    assert (await checks(gateway))["backup"] is None, "it is old"


async def test_an_old_node_refuses_to_finalize(gateway: GatewayFixture) -> None:
    await register(gateway, "n1", NEW)
    await register(gateway, "n2", f"9.0.0+rules.{RULES_VERSION + 1}")
    with pytest.raises(NeedsFinalize, match="upgrade n1 first"):
        await gateway.act("upgrade_finalize", "")


@pytest.mark.parametrize("is_replicating", [True, False])
async def test_only_a_document_that_stays_behind_fails_the_preflight(
    gateway: GatewayFixture, monkeypatch: pytest.MonkeyPatch, *, is_replicating: bool
) -> None:
    digests = count(step=int(is_replicating))

    async def query(*_: object, **__: object) -> ReplicaReport:
        missing = dict.fromkeys(("n1", "n2"), MissingDocuments(0, frozenset(), 1))
        missing["n3"] = MissingDocuments(1, frozenset({str(next(digests))}), 1)
        return ReplicaReport(tuple(missing), 9, missing)

    monkeypatch.setattr(ReplicaLocator, "query", query)
    if not is_replicating:
        monkeypatch.setattr(replica_locator, "_POLL_DURATION_S", 0.01)
    assert (await checks(gateway))["documents"] is is_replicating
