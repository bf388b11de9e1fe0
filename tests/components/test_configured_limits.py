"""Steps and triggers apply the limits of the node that loads them."""

from typing import Any

import pytest

from molecule.config import Limits
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.components.builders import a_context, a_document
from tests.components.trigger_fakes import Cluster
from tests.components.triggers.test_schedule import World
from tests.unit.definition.builders import assert_valid, format_findings, parse

MIB = 1024 * 1024


def process(*, step: str = "type: stop", trigger: str = "type: manual") -> str:
    return f"molecule: 2\nprocess: p\ntrigger: {{{trigger}}}\nsteps: [{{id: s, {step}}}]\n"


def run(step: str, value: Any, **limits: int) -> Any:
    definition = assert_valid(parse(process(step=step), Limits(**limits)))
    return definition.steps[0].component.process(a_document(value), a_context()).document.value


@pytest.mark.parametrize("fields", ["texts: {a: bbbb}", "pattern: a, with: bbbb"])
def test_replace_applies_the_result_size_limit(fields: str) -> None:
    step = f"type: data.replace, {fields}"
    assert run(step, "a" * 100, expression_result_bytes_max=500) == "b" * 400
    with pytest.raises(StepError) as raised:
        run(step, "a" * 100, expression_result_bytes_max=300)
    assert raised.value.error_class is ErrorClass.LIMIT


def test_an_overlong_pattern_is_not_reported_as_invalid() -> None:
    text = process(step=f"type: data.replace, pattern: {'a' * 60}")
    (finding,) = format_findings(parse(text, Limits(expression_length_max=50)).findings)
    assert "longer than the limit of 50 characters" in finding


def test_a_script_applies_a_raised_and_a_lowered_limit() -> None:
    step = r'type: script, code: "def f(n): return n and 1 + f(n - 1)\nreturn f(document)"'
    assert run(step, 300, script_depth_max=400) == 300
    with pytest.raises(StepError, match="script_depth_max"):
        run(step, 50, script_depth_max=20)


def test_a_script_is_checked_against_the_length_limit() -> None:
    text = process(step="type: script, code: return 12345")
    (finding,) = format_findings(parse(text, Limits(script_length_max=10)).findings)
    assert "longer than 10 characters (script_length_max)" in finding


@pytest.mark.parametrize(("missed_max", "hours"), [(3, ["08", "09", "10"]), (0, ["10"])])
async def test_a_schedule_catches_up_within_the_limit(missed_max: int, hours: list[str]) -> None:
    text = process(trigger="type: schedule, every: 1h, missed: all")
    trigger = assert_valid(parse(text, Limits(schedule_missed_max=missed_max))).trigger.component
    world = World(Cluster())
    await world.live(trigger)
    world.pass_hours(10)
    await world.live(trigger)
    assert world.fired == [f"2026-03-28T{hour}:00:00Z" for hour in hours]


def test_a_listener_may_use_raised_limits() -> None:
    text = process(trigger=f"type: http.listen, path: /a, timeout: 2m, max_body: {10 * MIB}")
    limits = Limits(wait_ms_max=120_000, submission_body_bytes_max=10 * MIB)
    listening = assert_valid(parse(text, limits)).trigger.listening
    assert listening is not None
    assert (listening.timeout_ms, listening.body_bytes_max) == (120_000, 10 * MIB)


@pytest.mark.parametrize(
    ("field", "message"),
    [
        ("timeout: 121s", "1 to 120000ms (the limit wait_ms_max)"),
        (f"max_body: {8 * MIB + 1}", "1 to 8388608 bytes (the limit submission_body_bytes_max)"),
    ],
)
def test_a_listener_above_a_limit_is_rejected_with_its_name(field: str, message: str) -> None:
    text = process(trigger=f"type: http.listen, path: /a, {field}")
    (finding,) = format_findings(parse(text, Limits(wait_ms_max=120_000)).findings)
    assert message in finding


def test_a_listener_still_loads_under_lowered_limits() -> None:
    text = process(trigger="type: http.listen, path: /a, timeout: 45s")
    assert_valid(parse(text, Limits(wait_ms_max=1_000, submission_body_bytes_max=1_000)))
