"""The guarantees that `apply`, its plan and `process show` print."""

from molecule.cli.authoring import guarantee_output
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

ONCE = {"topic": "once", "steps": ["pay"], "text": "Once.", "fix": ""}
GAP = {"topic": "unprotected", "steps": list("abcde"), "text": "Again.\x1b", "fix": "Add a key."}
ROWS = [
    "  once           pay: Once.",
    "  NOT protected  a, b, c and 2 more: Again.\\x1b Add a key.",
]


def test_only_processes_with_lines_are_shown():
    processes = [{"process": "pay", "guarantees": [ONCE, GAP]}, {"process": "of-an-older-node"}]
    assert list(guarantee_output.of_deployment(processes)) == ["\nguarantees of pay:", *ROWS]


def test_a_large_deployment_gets_a_short_summary_that_omits_no_process_with_a_gap():
    def lines(number):
        return [ONCE, GAP | {"text": f"Gap {number if number < 20 else 'of most'}."}]

    processes = [{"process": f"p{number}", "guarantees": lines(number)} for number in range(2_000)]
    title, once, common, *_, rest = rows = list(guarantee_output.of_deployment(processes))
    assert len(rows) == 13
    assert "2,000 processes" in title
    assert "2,000 with writes" in once
    assert common == "  NOT protected  p20, p21, p22 and 1,977 more: Gap of most. Add a key."
    assert "p10, p11, p12 and 8 more: `--output json`" in rest


def test_process_show_adds_the_lines_that_it_can_read(shell: Shell, service: FakeGatewayService):
    active = {"dev": "a" * 64, "test": "a" * 64, "prod": "b" * 64}
    deployments = [{"environment": name, "version": one} for name, one in active.items()]
    service.resources["process/pay"] = {"process": "pay", "deployments": deployments}
    service.resources[f"version/pay/{active['dev']}"] = {"guarantees": [ONCE, GAP]}
    result = shell.run("process", "show", "pay")

    assert result.code == 0
    assert result.stdout.splitlines()[-3:] == ["guarantees of pay in dev, test:", *ROWS]
    assert "guarantees are not shown" in result.stderr
