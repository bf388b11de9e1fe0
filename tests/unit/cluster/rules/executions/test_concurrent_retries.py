"""Retries that share effect keys do not run concurrently if one may undo an effect."""

import pytest

from molecule.model.runtime.versions.version_traits import UNDOES
from tests.unit.cluster.builders import Replica, reason
from tests.unit.cluster.node_handlers.test_restore_commands import check


def test_a_retry_that_may_undo_runs_alone():
    replica = Replica()
    replica.deploy("saga", traits=[UNDOES])
    token = replica.start("first", process="saga", origin="e1")
    check(replica)
    assert reason(replica.submit("second", process="saga", origin="e1")) == "retry_unfinished"
    assert replica.submit("first", process="saga", origin="e1").facts["repeated"]
    assert reason(replica.submit("unrelated", process="saga", origin="e2")) == ""
    replica.end("first", token, "FAILED")
    assert reason(replica.submit("second", process="saga", origin="e1")) == ""
    check(replica)


@pytest.mark.parametrize(("rules", "expected"), [(7, ""), (8, "retry_unfinished")])
def test_a_version_without_traits_is_protected_once_an_undo_is_registered(rules, expected):
    replica = Replica(rules=rules)
    token = replica.start("first", origin="e1")
    assert reason(replica.submit("second", origin="e1")) == ""
    replica.checkpoint("first", token, 1, undo="registered")
    assert reason(replica.submit("third", origin="e1")) == expected


def test_applying_a_version_again_adds_its_traits():
    replica = Replica()
    replica.deploy("orders", traits=[UNDOES])
    check(replica)
    assert replica.state.versions["orders", "v1"].traits == (UNDOES,)
