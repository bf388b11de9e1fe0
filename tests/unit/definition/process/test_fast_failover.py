"""The processes on which lint refuses `fast_failover`, and those on which it suggests it."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import LintResult, lint

REGISTRY = discover(extensions=False)
FAST = "fast_failover: true"
PUT = "{id: put, type: http.request, connection: api, method: PUT, path: /a}"
POST = "{id: post, type: http.request, connection: api, method: POST, path: /a}"
MAP = "{id: shape, type: map, to: {a: b}}"
KAFKA = "{type: kafka, connection: bus, topics: t, partitioned: %s}"


def repository(options: str, step: str = PUT, trigger: str = "{type: manual}") -> dict[str, bytes]:
    texts = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\ntrigger: {trigger}\n"
        f"options: {{{options}}}\nsteps: [{step}]\n",
        "processes/q.yaml": f"molecule: 2\nprocess: q\ntrigger: {{type: called}}\nsteps: [{POST}]",
        "connections/api.yaml": "connection: api\nconnector: http\n",
        "connections/bus.yaml": "connection: bus\nconnector: kafka\n",
        "connections/disk.yaml": "connection: disk\nconnector: file\n",
    }
    return {path: text.encode() for path, text in texts.items()}


def linted(options: str, **parts: str) -> LintResult:
    return lint(repository(options, **parts), REGISTRY, Limits())


@pytest.mark.parametrize(
    ("options", "parts", "cause"),
    [
        ("", {"step": POST}, "step post (http.request) has effect `once`"),
        ("", {"step": "{id: sub, type: call, process: q}"}, "step sub/post (http.request) has"),
        ("", {"step": f"{{id: each, type: foreach, steps: [{POST}]}}"}, "step each/post"),
        ("", {"step": f"{POST[:-1]}, undo: [{PUT}]}}"}, "has effect `once` and an `undo`"),
        ("", {"step": "{id: w, type: file.write, connection: disk, path: a}"}, "temporary file"),
        ("", {"step": PUT + ", {id: g, type: queue.get, queue: a}"}, "step g (queue.get)"),
        ("", {"trigger": KAFKA % "key"}, "the trigger kafka runs messages in order"),
        ("", {"trigger": "{type: queue, queue: a}"}, "the trigger queue"),
        ("concurrency: {by: a}", {}, "`concurrency` orders"),
        ("overlap: skip", {}, "`overlap: skip` orders"),
        ("failover: hold", {}, "`failover: hold`"),
        ("failover: fail", {}, "`failover: fail`"),
    ],
)
def test_hazard_is_refused_and_not_suggested(
    options: str, parts: dict[str, str], cause: str
) -> None:
    (error,) = linted(f"{FAST}, {options}", **parts).faults
    assert error.where == "options.fast_failover"
    assert cause in error.what
    without = linted(options, **parts)
    assert (without.faults, without.suggestions) == ((), ())


@pytest.mark.parametrize("parts", [{}, {"trigger": KAFKA % "none"}])
def test_eligible_process_gets_a_suggestion_until_it_decides(parts: dict[str, str]) -> None:
    undecided = linted("", **parts)
    (suggestion,) = undecided.suggestions
    assert "fast_failover: true" in suggestion.hint
    for options in (FAST, "fast_failover: false"):
        assert linted(options, **parts) == LintResult((), undecided.warnings)


def test_process_that_calls_nothing_gets_no_suggestion() -> None:
    assert linted("", step=MAP).suggestions == ()
    assert linted(FAST, step=MAP).faults == ()


def test_option_must_be_a_boolean() -> None:
    (error,) = linted("fast_failover: soon").faults
    assert "must be true or false" in error.what
