"""Where `collect` is allowed, and which options conflict with it."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex
from tests.components.builders import REGISTRY

COLLECT = "{id: gather, type: collect, by: id, timeout: 2h}"
CALLED = f"molecule: 2\nprocess: inner\ntrigger: {{type: called}}\nsteps: [{COLLECT}]\n"


def parsed(steps: str, options: str = "{}") -> Any:
    text = f"molecule: 2\nprocess: p\noptions: {options}\nsteps: [{steps}]\n"
    called = ProcessIndex({"processes/inner.yaml": CALLED.encode()}, Limits())
    return parse_process(text.encode(), "p.yaml", REGISTRY, Limits(), processes=called)


def test_the_collect_timeout_applies_to_the_list_and_not_to_the_request() -> None:
    (step,) = parsed(COLLECT).definition.steps
    assert step.config.duration_ms("timeout") == 7_200_000
    assert step.timeout_ms == Limits().operation_timeout_default_ms


@pytest.mark.parametrize(
    "steps",
    [
        f"{{id: each, type: foreach, steps: [{COLLECT}]}}",
        f"{{id: ways, type: decision, if: 'true', then: [{COLLECT}]}}",
        "{id: open, type: call, process: inner}",
    ],
)
def test_collect_must_be_a_top_level_step(steps: str) -> None:
    result = " ".join(str(finding) for finding in parsed(steps).findings)
    assert "collect must be a top-level step of the process" in result


@pytest.mark.parametrize("overlap", ["skip", "replace"])
def test_an_overlap_that_would_refuse_the_list_is_a_fault(overlap: str) -> None:
    (finding,) = parsed(COLLECT, f"{{overlap: {overlap}}}").findings
    assert finding.where == "options.overlap"
    assert parsed(COLLECT, "{overlap: queue}").findings == ()
