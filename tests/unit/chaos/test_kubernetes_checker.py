"""The checks of a Kubernetes run report each violation that is planted in the pod's events."""

from unittest.mock import Mock

import pytest

from chaos.checks.kubernetes import failed_requests, payment_violations
from chaos.kubernetes.images import extension_dockerfile
from chaos.kubernetes.traffic import Traffic
from molecule.chaos.history.header import Header
from molecule.chaos.history.records import Ending
from molecule.model.runtime.execution_states import ExecutionState


def rules(*, status=200, payments=1, state="COMPLETED"):
    traffic = Traffic(Mock())
    traffic.recorder.add(Header, writer="command", seed=0, nodes=("molecule-0",))
    execution = "e1" if status == 200 else ""
    for event in (
        {"event": "sent", "order": "a", "process": "pay"},
        *[{"event": "paid", "order": "a"}] * payments,
        {"event": "answered", "order": "a", "status": status, "body": "", "execution": execution},
    ):
        traffic.record(event)
    traffic.recorder.add(Ending, node="molecule-0", execution="e1", state=ExecutionState(state))
    history = traffic.recorder.history()
    return [each.rule for each in (*payment_violations(history), *failed_requests(history))]


@pytest.mark.parametrize(
    ("planted", "expected"),
    [
        ({}, []),
        ({"payments": 2}, ["`once` happened twice"]),
        ({"payments": 0}, ["an accepted order was not paid"]),
        ({"state": "IN_DOUBT"}, ["an order did not complete"]),
        ({"status": 504}, ["a request failed"]),
        ({"status": 0, "payments": 0}, ["a request failed"]),
    ],
)
def test_each_planted_violation_is_reported(planted, expected):
    assert rules(**planted) == expected


def test_a_run_builds_the_dockerfile_of_the_guide():
    lines = extension_dockerfile("molecule:test").splitlines()

    assert lines[0] == "FROM molecule:test"
    assert "COPY molecule-help-desk /tmp/molecule-help-desk" in lines
    assert lines[-1] == "USER 10001:10001"
