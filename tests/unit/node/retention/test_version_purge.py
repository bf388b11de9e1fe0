"""`retention.versions_max` limits the stored versions of each process."""

from dataclasses import replace

import orjson
import pytest

from molecule.cluster.rules.data import version_numbers
from molecule.cluster.state.records.access import AccessRecord
from molecule.node.access.records.promotion_records import (
    CHANGE_SETS,
    ChangeSet,
    Content,
    ProcessChange,
)
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, stored
from tests.unit.cluster.node_handlers.test_restore_commands import check
from tests.unit.node.retention.test_purger import DAY_MS, Bench, Shelf


def sixteen_versions(**settings):
    """Return a purger after v2 to v16 were deployed. An execution of v2 is unfinished."""
    bench = Bench(Shelf(), **settings)
    replica = bench.replica
    for number in range(2, 17):
        replica.at_ms += 1
        name = {"process": "orders", "version": f"v{number}"}
        replica.say(put_version=wire.PutVersion(**name, package=stored(f"{number:064}")))
        replica.say(activate_version=wire.ActivateVersion(**name, environment=ENVIRONMENT))
    replica.submit("e1", version="v2")
    bench.now_ms += DAY_MS
    return bench


def purge(replica, versions):
    command = wire.PurgeEnded(epoch=replica.state.epoch, slice_max=1, versions=versions)
    return replica.result(purge_ended=command)


def test_by_default_every_version_is_kept():
    assert sixteen_versions().purges.due_versions() == []


def test_only_old_versions_that_nothing_needs_are_deleted():
    bench = sixteen_versions(versions_max=2)
    due = bench.purges.due_versions()
    assert due == ["orders/v1", "orders/v3"], "one command is limited in size"
    due += ["orders/v4", "orders/v5"]
    # An execution that was accepted in the meantime still protects its version.
    bench.replica.submit("e2", version="v4")
    changes = purge(bench.replica, [*due, "orders/v6", "orders/v16", "orders/unknown"]).changes
    check(bench.replica)
    state = bench.replica.state
    assert [int(name[1:]) for _, name in state.versions] == [2, 4, *range(6, 17)]
    assert len(state.documents) == len(state.versions)
    assert [row.payload for row in changes.payloads] == [None] * 3
    assert bench.purges.due_versions() == []


def test_a_version_that_awaits_approval_is_kept():
    bench = sixteen_versions(versions_max=12)
    content = Content("prod", "", "", (ProcessChange("orders", "v3", False, "", False),))
    change = ChangeSet("c1", "promote", content, "user:ada", "ada", "", 0)
    value = orjson.dumps(change)
    bench.replica.state.access.kinds[CHANGE_SETS.name] = {"c1": AccessRecord(value, 1, 0, "")}
    assert bench.purges.due_versions() == ["orders/v1", "orders/v4"]


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_versions_keep_their_numbers_when_older_ones_are_deleted(is_upgraded):
    replica = sixteen_versions().replica
    state = replica.state
    if is_upgraded:
        state.versions = {name: replace(each, number=0) for name, each in state.versions.items()}
    assert version_numbers.find(state, "orders", "v12") == 12
    purge(replica, ["orders/v1", "orders/v3"])
    replica.say(
        put_version=wire.PutVersion(process="orders", version="v17", package=stored("a" * 64))
    )
    check(replica)
    numbers = {each.id: number for number, each in version_numbers.numbered(state, "orders")}
    assert numbers == {f"v{number}": number for number in (2, *range(4, 18))}
