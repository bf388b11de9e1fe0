"""The model of a supervisor keeps the order that the product's keeps."""

import random
from types import SimpleNamespace
from typing import Any

from tests.simulation.clock import EventQueue, MemberClock
from tests.simulation.whole.machine import Control, Machine


def test_a_restarted_node_gets_no_death_reports_for_its_former_workers() -> None:
    # Names begin anew with each life: it would take its own first worker for dead.
    queue, result = EventQueue(), list[object]()
    loop: Any = SimpleNamespace(kill=lambda: None, post=lambda _, died: result.append(died))
    worker: Any = SimpleNamespace(name="w1", loop=loop)
    machine = Machine("n1", queue, MemberClock(queue, 0.0), random.Random(1))
    machine.make_worker = lambda *_: worker
    first = Control(machine, 1, loop)
    machine.node_started(first)
    machine.asked_to_start(first, "w1")
    queue.run_next(1.0)
    assert list(machine.workers) == ["w1"]

    machine.node_ended("n1.1", reports=False)
    machine.node_started(Control(machine, 2, loop))
    while queue.run_next(2.0):
        pass

    assert (machine.workers, result) == ({}, [])
