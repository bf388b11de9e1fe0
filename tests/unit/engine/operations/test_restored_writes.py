"""Idempotent writes whose deduplication a restore has broken."""

from types import SimpleNamespace

import pytest

from molecule.engine.operations import restored_writes
from molecule.model.effect import Effect
from tests.fakes.executions import Execution, a_process, documents
from tests.fakes.target import Put


@pytest.fixture(autouse=True)
def relies_on_key(monkeypatch):
    monkeypatch.setattr(Put, "relies_on_effect_key", True, raising=False)


def restored(assume="verify", fields="", *, has_new_keys=True):
    process = a_process(f"steps: [{{id: put, type: target.put{fields}}}]")
    execution = Execution(process, documents({"n": 1}, {"n": 2}))
    execution.assume, execution.has_new_keys = assume, has_new_keys
    return execution


@pytest.mark.parametrize("later", ["verify", ""])
def test_only_the_document_that_an_operator_found_missing_is_sent(later):
    execution = restored()
    assert execution.run().state == "IN_DOUBT"
    assert execution.target.received == []
    execution.answer("e1/put/0", "done")
    execution.answer("e1/put/1", "not_done")
    execution.assume = later
    assert execution.run().state == "COMPLETED"
    assert [key for key, _ in execution.target.received] == ["e1/put/1"]
    assert execution.kept.intents == {}


@pytest.mark.parametrize("assume", ["verify", "done"])
def test_a_key_that_the_target_knows_is_sent_again(assume):
    for execution in (
        restored(assume, has_new_keys=False),
        restored(assume, ", effect_key: '\"own/put/\" & n'"),
    ):
        assert execution.run().state == "COMPLETED"
        assert len(execution.target.received) == 2


def test_an_event_is_guarded_even_under_its_old_key():
    process = a_process("steps: [{id: send, type: site.send, site: hub, process: count}]")
    frame = SimpleNamespace(node=process.definition.steps[0])
    run = SimpleNamespace(facts=restored(has_new_keys=False).facts())
    restored_writes.guard(run, frame)
    assert frame.node.effect is Effect.ONCE
