"""Work that is imported from a replaced primary and repaired, judged by what its targets hold."""

import pytest

from molecule.cluster.invariants import state_checks
from molecule.model.errors import Conflict, NotFound
from molecule.model.operations.erasure import ERASE
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.standby.import_receiver import ImportReceiver
from molecule.offline.standby_import.importer import Importer, PromotedCluster
from molecule.offline.standby_import.old_primary import OldPrimary
from molecule.wire.v1 import commands_pb2 as c
from tests.adapters.node.erasure.conftest import ErasureFixture
from tests.fakes.working_node import working_node
from tests.generated.operator.plans import Plan
from tests.generated.operator.targets import open_targets

pytestmark = pytest.mark.slow

ASK = {"id": "ask", "type": "http.request", "connection": "bank", "path": "/${id}"}
VERIFY = {"steps": [ASK], "done_if": "status = 200", "not_done_if": "status = 404"}
ANN, BOB = "ann@example.org", "bob@example.org"


def row(id_, price, **fields):
    return {"id": id_, "price": price, "version": 0, **fields}


class PrimaryLost(BaseException):
    pass


class Locations:
    """Two clusters with the same process and targets. Only `old` has the stranded work."""

    def __init__(self, old, new, targets, folder):
        self.old, self.new, self.targets, self.stranded = old, new, targets, []
        self.erasure = ErasureFixture(new.node, folder)
        self.receiver = ImportReceiver(
            lambda: new.node.state, new.node.store, new.gateway.submitter, new.node.forwarder
        )
        self.sent = b""
        new._keys = iter(range(1_000, 2_000))

    async def deploy(self, *writes, on_error="fail", key=None, verify=None, **options):
        process = Plan("events", writes, on_error).process(1) | {"options": options}
        if key:
            first, *rest = process["steps"]
            process["steps"] = [first | {"once_per": {"payment": key}}, *rest]
        if verify:
            first, *rest = process["steps"]
            process["steps"] = [first | {"verify": verify}, *rest]
        for each in (self.old, self.new):
            each.node.at_ms = wall_ms()
            await each.apply(self.targets.files(process))

    async def strand(self, *values, run=False):
        self.old.node.at_ms = self.new.node.at_ms + 1
        self.stranded.append(await self.old.submit(*values))
        if run:
            await self.old.settle()

    async def promote(self, *, protected=True):
        node = self.new.node
        await node.commit_command(declare_standby=c.DeclareStandby(active="primary", standby="dc2"))
        for each in (self.old.node, node) if protected else ():
            await each.commit_command(set_standby_protection=c.SetStandbyProtection(mode="on"))
        promotion = c.PromoteStandby(
            location="dc2", at_ms=node.at_ms + 600_000, former=[c.FormerReplica(node="n1")]
        )
        await node.commit_command(promote_standby=promotion)
        node.at_ms += 700_000
        member = c.RegisterNode(node="n1", life="2", slots=4, voter=True, location="dc2")
        await node.commit_command(register_node=member)

    async def import_all(self, *, erasures=None, completed=False):
        old, new = self.old.node, self.new.node
        cluster = PromotedCluster(
            send=self._send,
            add_records=self._add_records,
            upload=lambda content, name: new.payloads.put(content, execution=name),
            erasures=erasures or self.receiver.erasures(0),
            was_protected=new.state.generation.promotion.is_protected,
        )
        views = [await self.old.gateway.repairs.sources.view(name) for name in self.stranded]
        source = OldPrimary(old.state, old.store, old.documents)
        report = await Importer(source, cluster, views, reopens_completed=completed).run()
        return report.get("interrupted") or [each["outcome"] for each in report["executions"]]

    async def _send(self, command):
        self.sent += command.SerializeToString()
        return await self.receiver.accept("n9", command)

    async def _add_records(self, records):
        self.sent += records.SerializeToString()
        await self.receiver.add_records(records)

    async def repair(self, **options):
        """Repair all failures, and return the planner's questions."""
        items = await self.new.bulk("repair", **options)
        return [item["detail"] for item in items if item["outcome"] != "done"]

    async def erase(self, value, **options):
        return await self.erasure.act(ERASE, "dev", key_name="mail", key_value=value, **options)


@pytest.fixture
async def both(tmp_path, monkeypatch):
    for name in ("old", "new"):
        (tmp_path / name).mkdir()
    async with (
        open_targets(tmp_path, Plan("events", ("mirror", "ledger"))) as targets,
        working_node(tmp_path / "old") as old,
        working_node(tmp_path / "new") as new,
    ):
        locations = Locations(old, new, targets, tmp_path / "new")
        yield locations
        await locations.erasure.flush()
        assert list(state_checks.violations(new.node.state)) == []
        assert locations.erasure.reloaded().state_hash() == new.node.replica._machine.state_hash()


async def test_a_newer_value_survives_and_the_rest_is_delivered_once(both):
    await both.deploy("mirror", "pay")
    for values in ((1, 5), (2, 5), (2, 6)):
        await both.strand(row(*values))
    await both.promote()
    await both.new.submit(row(1, 9))
    await both.new.settle()

    assert await both.import_all() == ["imported"] * 3
    assert not both.new.node.state.executions
    assert await both.import_all() == ["present"] * 3
    # The third was waiting for its record's turn, so it has written nothing.
    assert both.old.node.state.executions[both.stranded[2]].attempts == 0
    assert await both.repair() == []
    assert await both.import_all() == ["present"] * 3
    with pytest.raises(NotFound):
        await both.repair()
    assert both.targets.rows("mirror") == [(1, 9), (2, 6)]
    assert both.targets.rows("pay") == [(1, 5, 0), (1, 9, 0), (2, 5, 0), (2, 6, 0)]
    assert both.new.node.state.audit.last == 3


async def test_the_old_primarys_payments_and_newer_writes_are_respected(both):
    await both.deploy("pay", "ledger", "mirror")
    both.targets.refuse("mirror", [1, 2])
    await both.strand(row(1, 5), run=True)
    await both.strand(row(2, 5), run=True)
    both.targets.refuse()
    await both.strand(row(1, 6), run=True)
    await both.promote(protected=False)

    assert await both.import_all() == ["imported", "imported", "recorded"]
    assert await both.repair() == []
    assert both.targets.rows("mirror") == [(1, 6), (2, 5)]
    for target in ("pay", "ledger"):
        assert both.targets.rows(target) == [(1, 5, 0), (1, 6, 0), (2, 5, 0)]


@pytest.mark.parametrize("has_erasure", [False, True])
async def test_a_record_that_the_old_primary_paid_is_not_paid_again(both, has_erasure):
    await both.deploy("pay", "mirror", key="id", track={"mail": "mail"})
    await both.strand(row(1, 5, mail=ANN), run=True)
    await both.promote(protected=False)
    if has_erasure:
        await both.erase(ANN)

    for _ in range(2):
        await both.import_all()
    both.new.node.at_ms += 86_400_000
    await both.new.act("reconcile_keys", "dev/payment", keys=[], complete=True)
    for id_ in (1, 2):
        await both.new.submit(row(id_, 6))
    await both.new.settle()
    assert both.targets.rows("pay") == [(1, 5, 0), (2, 6, 0)]
    assert both.targets.rows("mirror") == [(1, 6), (2, 6)]


async def test_payments_despite_protected_mode_make_the_keys_incomplete(both):
    await both.deploy("pay", key="id")
    await both.promote()
    await both.old.node.commit_command(set_standby_protection=c.SetStandbyProtection(mode="off"))
    await both.strand(row(1, 5), run=True)
    assert not both.new.node.state.deployments["dev", "job"].keys_lost_at_ms
    await both.import_all()
    assert both.new.node.state.deployments["dev", "job"].keys_lost_at_ms


async def test_a_record_whose_payment_was_in_flight_is_in_doubt(both):
    async def die_after_paying(_commands):
        if both.targets.payments:
            raise PrimaryLost

    await both.deploy("pay", key="id")
    both.old.before_commit = die_after_paying
    with pytest.raises(PrimaryLost):
        await both.strand(row(1, 5), run=True)
    await both.promote(protected=False)

    assert await both.import_all() == ["imported"]
    both.new.node.at_ms += 86_400_000
    await both.new.submit(row(1, 5))
    with pytest.raises(AssertionError, match="IN_DOUBT"):
        await both.new.settle()
    assert both.targets.rows("pay") == [(1, 5, 0)]


async def test_a_repair_asks_about_newer_writes_that_the_old_primary_did_not_log(both):
    await both.deploy("mirror")
    both.targets.refuse("mirror", [1])
    await both.strand(row(1, 5), run=True)
    both.targets.refuse()
    await both.strand(row(1, 6), run=True)
    await both.promote(protected=False)
    both.old.node.state.upgrades.clear()
    both.old.node.state.write_logs.clear()

    assert await both.import_all() == ["imported", "recorded"]
    (question,) = await both.repair()
    assert "had newer data" in question
    assert both.targets.rows("mirror") == [(1, 6)]


async def test_an_old_primary_whose_clock_was_ahead_blocks_no_later_write(both):
    await both.deploy("mirror")
    both.old.node.at_ms += 86_400_000
    both.stranded.append(await both.old.submit(row(1, 5)))
    await both.old.settle()
    await both.promote(protected=False)

    assert await both.import_all() == ["recorded"]
    await both.new.submit(row(1, 6))
    await both.new.settle()
    assert both.targets.rows("mirror") == [(1, 6)]


async def test_a_payment_in_flight_is_left_to_a_person(both):
    async def die_after_paying(_commands):
        if both.targets.payments:
            raise PrimaryLost

    await both.deploy("pay", "mirror")
    both.targets.refuse("mirror", [1])
    both.old.before_commit = die_after_paying
    with pytest.raises(PrimaryLost):
        await both.strand(row(1, 5), run=True)
    both.targets.refuse()
    await both.promote(protected=False)

    assert await both.import_all() == ["imported"]
    (question,) = await both.repair()
    assert "must not happen twice" in question
    assert await both.repair(skip=["pay"]) == []
    assert (both.targets.rows("pay"), both.targets.rows("mirror")) == ([(1, 5, 0)], [(1, 5)])


@pytest.mark.parametrize("has_arrived", [False, True])
@pytest.mark.parametrize("key", [None, "id"])
async def test_verify_decides_about_a_payment_in_flight(both, key, has_arrived):
    async def die_after_paying(_commands):
        if both.targets.payments:
            raise PrimaryLost

    await both.deploy("pay", "mirror", key=key, verify=VERIFY)
    both.targets.refuse("mirror", [1])
    both.old.before_commit = die_after_paying
    with pytest.raises(PrimaryLost):
        await both.strand(row(1, 5), run=True)
    both.targets.refuse()
    if not has_arrived:
        both.targets.payments.clear()
    await both.promote(protected=False)

    assert await both.import_all() == ["imported"]
    assert await both.repair() == []
    assert (both.targets.rows("pay"), both.targets.rows("mirror")) == ([(1, 5, 0)], [(1, 5)])


async def test_without_protection_an_unrecorded_payment_is_made_after_a_check(both):
    await both.deploy("pay")
    await both.strand(row(1, 5))
    await both.promote(protected=False)
    await both.import_all()
    repair = await both.new.retry(both.stranded[0])
    with pytest.raises(AssertionError, match="IN_DOUBT"):
        await both.new.settle()
    assert both.targets.rows("pay") == []
    both.new.node.at_ms += 600_000
    await both.new.bulk("resolve", answer="not_done")
    assert (await both.new.read("execution", repair))["state"] == "COMPLETED"
    assert both.targets.rows("pay") == [(1, 5, 0)]


async def test_a_failure_that_the_old_primary_repaired_stays_closed(both):
    await both.deploy("pay")
    both.targets.refuse("pay", [1])
    await both.strand(row(1, 5), run=True)
    both.targets.refuse()
    both.stranded.append(await both.old.retry(both.stranded[0]))
    await both.old.settle()
    await both.promote(protected=False)

    assert await both.import_all() == ["recorded", "skipped"]
    with pytest.raises(NotFound):
        await both.repair()
    with pytest.raises(Conflict, match="must not happen twice"):
        await both.new.retry(both.stranded[0])
    assert both.targets.rows("pay") == [(1, 5, 0)]


@pytest.mark.parametrize("has_dead_letter", [True, False])
async def test_a_completed_execution_is_reopened_for_a_dead_letter_or_on_request(
    both, has_dead_letter
):
    await both.deploy("pay", "mirror", on_error="dead_letter")
    both.targets.refuse("mirror", [1] * has_dead_letter)
    await both.strand(row(1, 5), run=True)
    both.targets.refuse()
    both.targets.sql("DELETE FROM mirror")
    await both.promote(protected=False)

    assert await both.import_all(completed=not has_dead_letter) == ["imported"]
    assert await both.repair() == []
    assert (both.targets.rows("pay"), both.targets.rows("mirror")) == ([(1, 5, 0)], [(1, 5)])


@pytest.mark.parametrize("track", [{}, {"mail": "mail"}])
async def test_an_erased_person_does_not_return(both, track):
    await both.deploy("mirror", track=track)
    await both.strand(row(1, 5, mail=ANN))
    await both.strand(row(2, 5, mail=ANN), row(3, 5, mail=BOB))
    await both.strand(row(4, 5, mail=BOB))
    await both.promote()
    outdated = both.receiver.erasures(0)
    await both.erase(ANN)

    assert "erasure" in await both.import_all(erasures=outdated)
    assert await both.import_all() == ["skipped", "imported", "imported"]
    assert ANN.encode() not in both.sent
    assert await both.repair() == []
    assert both.targets.rows("mirror") == [(3, 5), (4, 5)]


@pytest.mark.parametrize(("answer", "ids"), [("include", [2]), ("exclude", [2, 3])])
async def test_a_record_that_may_be_an_erased_persons_needs_a_decision(both, answer, ids):
    await both.deploy("mirror", track={"mail": "buyer"})
    await both.strand(row(1, 5, buyer=ANN))
    await both.strand(row(2, 5, buyer=BOB), row(3, 5, buyer=ANN))
    await both.promote()
    await both.erase(ANN)

    assert await both.import_all() == ["skipped", "refused"]
    await both.erase(ANN, **{answer: ["job"]})
    assert await both.import_all() == ["skipped", "imported"]
    await both.repair(repeat=True)
    assert both.targets.rows("mirror") == [(id_, 5) for id_ in ids]


async def test_a_later_erasure_finds_imported_records(both):
    await both.deploy("mirror", track={"mail": "mail"})
    await both.strand(row(1, 5, mail=ANN))
    await both.strand(row(2, 5, mail=BOB), row(3, 5, mail=ANN))
    await both.promote()
    await both.import_all()

    assert (await both.erase(ANN))["complete"]
    assert await both.import_all() == ["skipped", "present"]
    await both.repair(repeat=True)
    assert both.targets.rows("mirror") == [(2, 5)]
