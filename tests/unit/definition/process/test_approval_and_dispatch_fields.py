"""Validation of the fields of `approval` and `dispatch`."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.process.parser import parse_process

REGISTRY = discover(extensions=False)


def validation_errors(step: str) -> list[str]:
    text = f"molecule: 2\nprocess: p\nsteps: [{{id: it, {step}}}]\n"
    return [str(one) for one in parse_process(text.encode(), "p.yaml", REGISTRY, Limits()).findings]


@pytest.mark.parametrize(
    ("field", "comes"),
    [
        (
            "remind: 1h",
            ("remove it, and configure reminders and escalation on the route that `notify` names"),
        ),
        (
            "escalate: 1d",
            ("remove it, and configure reminders and escalation on the route that `notify` names"),
        ),
    ],
)
def test_fields_of_an_approval_that_nobody_could_keep_are_refused(field: str, comes: str) -> None:
    (fault,) = validation_errors(f"type: approval, {field}")
    assert f"{field.partition(':')[0]} is not supported in this release ({comes}" in fault


@pytest.mark.parametrize(
    ("fields", "told"),
    [
        ("on_timeout: perhaps", "'perhaps' is not one of fail, approve, reject"),
        ("choices: [yes, yes]", "contains a duplicate"),
        ("from: ['role:admin']", "'role:admin' is not valid; write user:NAME"),
        ("notify: desk, show: {a: a}, notify_values: [b]", "'b' is not a name in `show`"),
        ("show: {a: a}, notify_values: [a]", "notify_values: requires a route"),
        ("choices: [fail]", "'fail' is not a valid choice"),
        ("choices: ['a b']", "'a b' is not a valid choice"),
    ],
)
def test_choices_of_an_approval_are_sound(fields: str, told: str) -> None:
    (fault,) = validation_errors(f"type: approval, {fields}")
    assert told in fault


@pytest.mark.parametrize("field", ["effect: once", "effect_key: id"])
def test_a_waiting_dispatch_accepts_no_effect_settings(field: str) -> None:
    assert validation_errors(f"type: dispatch, process: other, {field}, verify: {{}}") != []
    (fault,) = validation_errors(f"type: dispatch, process: other, wait: true, {field}")
    assert "has no effect with `wait: true`" in fault
    assert validation_errors("type: dispatch, process: other, effect_key: id") == []
