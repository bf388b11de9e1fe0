"""What a voter lets a worker node read and propose. The only voter is n1."""

from types import SimpleNamespace

import pytest

from molecule.cluster.state.cluster_state import Group
from molecule.model.errors import Forbidden
from molecule.model.naming.queue_names import query_name
from molecule.model.naming.shared_groups import shared_group
from molecule.node.access.peer_access import PeerAccess
from molecule.rpc.identity import Identity
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.unit.cluster.builders import ENVIRONMENT, Replica, stored

OWN, OTHER, PART = "a" * 64, "b" * 64, "c" * 64


def access_to(replica, *, on_catch_up=lambda: None, tests=()):
    async def catch_up():
        on_catch_up()

    return PeerAccess(
        state=lambda: replica.state,
        addresses=SimpleNamespace(voters=("n1",), learners=()),
        catch_up=catch_up,
        tests_on=lambda _node: tests,
        credentials=None,
    )


@pytest.fixture
def replica():
    made = Replica()
    made.register("w1", voter=False, slots=4)
    return made


async def test_documents_of_other_work_are_refused_until_the_node_uploads_the_same(replica):
    replica.start("own", "w1", input=stored(OWN, 100, PART))
    replica.start("other", "n1", input=stored(OTHER))
    access = access_to(replica)
    await access.require_document("w1", OWN)
    await access.require_document("w1", PART)
    await access.require_document("n1", OWN)
    with pytest.raises(Forbidden, match="no work assigned"):
        await access.require_document("w1", OTHER)
    access.record_upload("w1", OTHER)
    await access.require_document("w1", OTHER)


async def test_a_lagging_voter_catches_up_before_it_refuses(replica):
    settings = (f"environment/{ENVIRONMENT}", "settings")
    with pytest.raises(Forbidden):
        await access_to(replica).require_package("w1", *settings)
    lagging = access_to(replica, on_catch_up=lambda: replica.start("own", "w1"))
    await lagging.require_package("w1", *settings)


async def test_a_connection_test_opens_only_its_own_version(replica):
    access = access_to(replica, tests=[w.TestConnection(environment="e", process="p", version="1")])
    await access.require_package("w1", "version/p/1", "package")
    with pytest.raises(Forbidden):
        await access.require_package("w1", "version/p/2", "package")


async def test_a_queue_needs_a_trigger_in_its_environment(replica):
    with pytest.raises(Forbidden):
        await access_to(replica).require_group("w1", query_name(ENVIRONMENT, "parcels"))


async def test_an_execution_opens_only_the_shared_groups_of_its_environment(replica):
    replica.start("own", "w1")
    shared, *others = shared_group(ENVIRONMENT, "a"), shared_group("b", "a"), f"{ENVIRONMENT}/p/a"
    for name in (shared, *others):
        replica.state.groups[name] = Group(name, name.partition("/")[0], "p")
    await access_to(replica).require_group("w1", shared)
    for name in others:
        with pytest.raises(Forbidden):
            await access_to(replica).require_group("w1", name)


def test_commands_must_belong_to_the_nodes_own_work(replica):
    own, other = replica.start("own", "w1"), replica.start("other", "n1")
    access = access_to(replica)
    access.check_commands("w1", [c.Command(take_items={"execution": "own", "token": own})])
    access.check_commands("w1", [c.Command(end_attempt={"execution": "other", "token": own})])
    elsewhere = {"execution": "own", "token": own, "submission": {"environment": "elsewhere"}}
    for command in (
        c.Command(take_items={"execution": "other", "token": other}),
        c.Command(dispatch_execution=elsewhere),
        c.Command(submit_execution={"execution": "new"}),
    ):
        with pytest.raises(Forbidden, match="not assigned"):
            access.check_commands("w1", [command])


def test_only_known_worker_nodes_are_kept_out_of_raft(replica):
    access = access_to(replica)
    assert [node for node in ("n1", "w1", "joining") if access.is_outsider(node)] == ["w1"]


def remove_and_admit(replica, token, *, removed_by="token", **fields):
    replica.say(forget_node={"node": "w1", "actor": {"kind": removed_by}})
    replica.say(create_join_token={"digest": token, "role": "voter", "lifetime_ms": 60_000})
    replica.say(
        admit_node={"digest": token, "node": "w1", "role": "voter", "request": "r", **fields}
    )


def test_joining_under_a_removed_nodes_name_does_not_revive_its_certificate(replica):
    old, new = (Identity("c", "node", "w1", from_ms) for from_ms in (1_000, 2_000))
    access = access_to(replica)
    remove_and_admit(replica, "first", certificate_from_ms=2_000)
    access.require_certificate(new)
    with pytest.raises(Forbidden, match="earlier node named w1"):
        access.require_certificate(old)

    # `cluster admit` issues no certificate: a replacement server uses the keys of the last one.
    remove_and_admit(replica, "second")
    replica.say(forget_node={"node": "w1", "actor": {"kind": "node"}})
    assert [bool(access.certificate_refusal(peer)) for peer in (old, new)] == [True, False]


async def test_a_worker_reads_the_key_sets_that_its_execution_needs(replica):
    first = {"execution": "first", "token": replica.start("first", "n1"), "effect_key": "list"}
    replica.say(record_read=c.RecordRead(**first, parts=[{"digest": OWN, "size_bytes": 9}]))
    parts = [{"digest": PART, "size_bytes": 32}]
    replica.say(claim_key_set=c.ClaimKeySet(**first, stage="open", parts=parts))
    access = access_to(replica)
    with pytest.raises(Forbidden):
        await access.require_document("w1", PART)
    replica.start("next", "w1")
    await access.require_document("w1", PART)
    replica.execution("next").environment = "elsewhere"
    for digest in (OWN, PART):
        with pytest.raises(Forbidden):
            await access.require_document("w1", digest)
    replica.end("first", first["token"], "FAILED")
    replica.start("retry", "w1", origin="first")
    await access.require_document("w1", OWN)
