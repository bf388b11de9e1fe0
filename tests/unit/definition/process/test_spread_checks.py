"""Steps that apply to the whole execution are rejected inside a `foreach` with `spread`."""

import pytest

from molecule.definition.package import build
from tests.unit.definition.builders import (
    REGISTRY,
    assert_valid,
    format_findings,
    parse,
    with_steps,
)

EACH = "{id: each, type: foreach, concurrency: 2, spread: true, steps: [%s]}"
LOG = "{id: l, type: log, message: a}"
UNDONE = (
    "{id: x, type: http.request, connection: desk, method: POST, path: /a, verify: "
    "{steps: [{id: v, type: http.request, connection: desk, path: /a}], done_if: a}, undo: "
    "[{id: u, type: http.request, connection: desk, method: DELETE, path: /a}]}"
)


def test_rounds_are_spread_when_several_may_run_at_once() -> None:
    definition = assert_valid(with_steps(f"  [{EACH % LOG}]"))
    assert definition.steps[0].component.spread
    alone = with_steps(f"  [{{id: each, type: foreach, spread: true, steps: [{LOG}]}}]")
    assert "set concurrency to 2 or more" in format_findings(alone.findings)[0]


@pytest.mark.parametrize(
    ("step", "why"),
    [
        ("{id: x, type: await, signal: a}", "await applies to the whole execution"),
        ("{id: x, type: respond}", "respond applies to the whole execution"),
        ("{id: x, type: dedup, scope: s, key: a}", "dedup applies to the whole execution"),
        ("{id: x, type: queue.get, queue: q}", "queue.get applies to the whole execution"),
        ("{id: x, type: diff, by: a}", "diff applies to the whole execution"),
        (
            EACH.replace("id: each", "id: x") % LOG.replace("id: l", "id: k"),
            "`spread` cannot be nested",
        ),
        (UNDONE, "`undo` must be recorded on the whole execution"),
    ],
)
def test_a_step_of_the_whole_execution_is_refused_however_deep(step: str, why: str) -> None:
    inner = f"{{id: t, type: try, body: [{step}], catch: [{{steps: [{LOG}]}}]}}"
    found = format_findings(with_steps(f"  [{EACH % inner}]").findings)
    expected = (
        f"{why}, but each uses `spread`, which runs each iteration as a separate execution "
        "(move this step after the foreach, or remove `spread`)"
    )
    assert [expected in each for each in found] == [True], found


def test_an_await_under_spread_is_refused_in_a_called_process_too() -> None:
    files = {
        "processes/p.yaml": "molecule: 2\nprocess: p\nsteps:\n"
        f"  - {EACH % '{id: c, type: call, process: q}'}\n",
        "processes/q.yaml": "molecule: 2\nprocess: q\ntrigger: {type: called}\nsteps:\n"
        "  - {id: x, type: await, signal: a}\n",
        "environments/dev.yaml": "environment: dev\n",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    found = format_findings(build(encoded, "dev", REGISTRY).findings)
    assert len(found) == 1, found
    assert found[0].startswith("processes/p.yaml:")
    assert "step each/c/x (await)" in found[0]


def test_nothing_is_spread_in_verify_nor_in_a_volatile_process() -> None:
    verify = (
        "{id: x, type: http.request, connection: desk, method: POST, path: /a, "
        f"verify: {{steps: [{EACH % LOG}], done_if: a}}}}"
    )
    assert "must be read-only" in format_findings(with_steps(f"  [{verify}]").findings)[0]
    options = "{durability: volatile, timeout: 5s}"
    assert (
        "`spread` starts child executions"
        in format_findings(with_steps(f"  [{EACH % LOG}]", options).findings)[0]
    )


def test_a_try_with_each_is_allowed_inside_spread_but_not_around_it() -> None:
    caught = f"catch: [{{steps: [{LOG}]}}]"
    around = f"{{id: t, type: try, each: true, body: [{EACH % LOG.replace('l,', 'k,')}], {caught}}}"
    (found,) = format_findings(with_steps(f"  [{around}]").findings)
    assert "a foreach with `spread` cannot be inside t, which has `each: true`" in found
    inner = f"{{id: t, type: try, each: true, body: [{LOG.replace('l,', 'k,')}], {caught}}}"
    assert_valid(with_steps(f"  [{EACH % inner}]"))


def test_a_failover_that_ends_executions_is_refused() -> None:
    text = f"molecule: 2\nprocess: p\noptions: {{failover: fail}}\nsteps: [{EACH % LOG}]\n"
    assert (
        "fail cannot be used with `spread`: the execution would end"
        in format_findings(parse(text).findings)[0]
    )
