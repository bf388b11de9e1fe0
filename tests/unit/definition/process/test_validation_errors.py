# ruff: noqa: E501 - findings stand here as people read them
"""Validation errors in a process file are all reported, each with a location and a hint."""

import pytest

from molecule.config import Limits
from molecule.model.alerting.deadline import Deadline
from tests.unit.definition.builders import assert_valid, format_findings, parse, with_steps

FULL_OF_FAULTS = """\
molecule: 0
process: Late Flights
desciption: a slip
trigger: {type: file.wach, connection: inbox}
options:
  failover: resum
  timeout: 30
  spill: 1GB
  concurrency: {by: "tailnum +", limit: 0}
steps:
  - id: late
    type: decison
  - id: late
    type: map
    to: {a: "$number(", b: 1}
    colour: red
  - type: lookup
    table: airline
    by: carrier
    set: []
  - id: tell
    type: http.request
    connection: dsk
    method: PUSH
    path: /x/${a b}
    retry: {max: 500, errors: [transient.maybe]}
  - id: notify
    type: notify
"""


# As a designer reads them.
ALL_ITS_FAULTS = """\
p.yaml:1:11 molecule: unsupported language version 0 (set `molecule: 2`)
p.yaml:2:10 process: 'Late Flights' is not a valid process name (use at most 63 of a-z, 0-9 and -, with no hyphen at either end)
p.yaml:3:1 desciption: unknown field desciption (did you mean description?)
p.yaml:4:17 trigger.type: unknown trigger type file.wach (did you mean file.watch?)
p.yaml:6:13 options.failover: must be one of resume, restart, hold, fail; got resum (did you mean resume?)
p.yaml:7:12 options.timeout: must be a duration: an integer followed by a unit (for example 250ms, 5s, 30m, 2h or 1d)
p.yaml:8:3 options.spill: spilling to disk is not supported; lists between steps are kept in memory (remove it; stream large files with `large: true`, split and foreach)
p.yaml:9:31 options.concurrency.by: unexpected end of the expression
p.yaml:9:41 options.concurrency.limit: must be from 1 to 10000, got 0
p.yaml:12:11 steps[0].type: unknown step type decison (did you mean decision?)
p.yaml:13:9 steps[1].id: duplicate step ID late, first used on line 11
p.yaml:15:22 steps[1].to.a: unexpected end of the expression
p.yaml:16:5 steps[1].colour: unknown field colour (available: accept_warnings, effect, effect_key, fill_empty, fixed_scale, flatten, group_by, id, if_request_differs, intents_per_commit, keep_empty, label, merge, nest, on_error, once_for, once_per, output, partial, record_key, retry, schema, source_version, target_honours_key, timeout, to, type, types, undo, verify, when, when_empty, write_kind)
p.yaml:17:5 steps[2]: id is missing (add a short name that is unique in the process)
p.yaml:18:12 steps[2].table: unknown table airline (did you mean airlines?)
p.yaml:20:10 steps[2].set: must be a non-empty map of names to expressions, got a list
p.yaml:23:17 steps[3].connection: unknown connection dsk (did you mean desk?)
p.yaml:24:13 steps[3].method: must be one of GET, HEAD, OPTIONS, PUT, DELETE, POST, PATCH; got PUSH
p.yaml:25:18 steps[3].path: unexpected `b` (put a string in quotes ('"a b"'), or a field's name in backticks)
p.yaml:26:18 steps[3].retry.max: must be from 0 to 100, got 500
p.yaml:26:32 steps[3].retry.errors[0]: transient.maybe is not an error class or a valid error code (did you mean transient.definite?)
p.yaml:27:5 steps[4]: route is missing (Notification route defined in the environment file.)
p.yaml:27:5 steps[4]: title is missing (One-line title of the notification.)
"""


def test_all_faults_of_a_process_are_found_at_once_with_place_and_hint() -> None:
    assert "\n".join(format_findings(parse(FULL_OF_FAULTS).findings)) + "\n" == ALL_ITS_FAULTS


@pytest.mark.parametrize(
    ("steps", "what"),
    [
        ("  - {id: a, type: map}", "to is missing"),
        ("  - {id: a, type: decision, if: x}", "then is missing"),
        ("  - {id: a, type: log, message: 1, to: {x: y}}", "unknown field to"),
        ("  - {id: A b, type: stop}", "'A b' is not a valid step ID"),
        ("  - just text", "must be a map"),
        ("  - {id: a, type: filter, if: [x]}", "must be an expression"),
        ("  - {id: a, type: filter, if: '$foo = 1'}", "unknown variable or function $foo"),
        ("  - {id: a, type: filter, if: '$eval(x)'}", "$eval is not allowed"),
        ("  - {id: a, type: map, to: {x: y}, merge: perhaps}", "must be true or false"),
        ("  - {id: a, type: map, to: {x: y}, on_error: shrug}", "must be one of fail_document"),
        ("  - {id: a, type: map, to: {x: y}, output: sideways}", "must be one of replace, keep"),
        ("  - {id: a, type: map, to: {x: y}, output: {info: x}}", "unknown field info"),
        ("  - {id: a, type: map, to: {x: y}, undo: []}", "undo requires effect once"),
        (
            "  - {id: a, type: map, to: {x: y}, effect: once}",
            "is only allowed on connector operations",
        ),
        ("  - {id: a, type: set, set: {trigger: x}}", "trigger is reserved for the trigger"),
        ("  - {id: a, type: raise, code: 'no good'}", "must start with a letter"),
        ("  - {id: a, type: try, body: [{id: b, type: stop}]}", "needs catch or finally"),
        ("  - {id: a, type: foreach, size: 0, steps: [{id: b, type: stop}]}", "must be from 1"),
        ("  - {id: a, type: foreach, steps: []}", "must contain at least one step"),
        ("  - {id: a, type: http.request}", "connection is missing"),
        (
            "  - {id: a, type: http.request, connection: warehouse}",
            "warehouse uses the sql connector",
        ),
        ("  - {id: a, type: http.request, connection: desk, path: x}", "path: must start with /"),
        ("  - {id: a, type: file.read, connection: inbox, path: '${'}", "has no closing }"),
        (
            "  - {id: a, type: sql.query, connection: warehouse, statement: 'SELECT :x'}",
            ":x has no value",
        ),
        (
            "  - {id: a, type: sql.query, connection: warehouse, statement: 'SELECT ${x}'}",
            "does not support ${...} interpolation",
        ),
        (
            "  - {id: a, type: sql.upsert, connection: warehouse, table: 'a;b', match: [x]}",
            "is not a valid table or column name",
        ),
        (
            (
                "  - {id: a, type: http.request, connection: desk, method: POST, "
                "retry: {max: 1, errors: [transient.unknown]}}"
            ),
            "cannot be retried on transient.unknown",
        ),
        (
            (
                "  - {id: a, type: http.request, connection: desk, method: POST, "
                "target_honours_key: true}"
            ),
            "requires `effect_key`",
        ),
        (
            (
                "  - id: a\n    type: http.request\n    connection: desk\n    method: POST\n"
                "    verify: {steps: [{id: b, type: http.request, connection: desk, method: POST}], "
                "done_if: 'true'}"
            ),
            "steps inside `verify` must be read-only",
        ),
        (
            (
                "  - id: a\n    type: http.request\n    connection: desk\n    method: POST\n"
                "    verify: {steps: [{id: b, type: wait, for: 1h}], done_if: 'true'}"
            ),
            "steps inside `verify` cannot wait, but wait does",
        ),
        (
            "  - {id: a, type: map, to: {n: n}, timeout: 5s}",
            "timeout is only allowed on connector operations",
        ),
        ("  - {id: a, type: wait}", "wait needs either for or until"),
        ("  - {id: a, type: wait, for: 1h, until: due}", "wait needs either for or until"),
        ("  - {id: a, type: await, signal: 'a b'}", "is not a valid name"),
        (
            "  - {id: a, type: http.request, connection: desk, method: POST, verify: {stps: []}}",
            "done_if is missing",
        ),
    ],
)
def test_an_invalid_step_is_reported_with_its_line(steps: str, what: str) -> None:
    findings = with_steps(steps).findings
    assert any(what in str(finding) for finding in findings), format_findings(findings)
    assert all(finding.line >= 5 for finding in findings)


@pytest.mark.parametrize(
    ("options", "what"),
    [
        ("{concurrency: {limit: 2}}", "by is missing"),
        ("{priority: 10}", "must be from 0 to 9"),
        ("{crash_budget: many}", "must be an integer"),
        ("{hold_for: 5m}", "has no effect without `failover: hold`"),
        ("{failover: hold, hold_for: 0s}", "must be greater than 0"),
        ("{isolation: thread}", "must be one of shared, process"),
        ("{on_dead_letter: hold_key}", "hold_key requires a concurrency key"),
        ("{overlap: sometimes}", "must be one of allow, queue, skip, replace"),
        ("{overlap: allow, concurrency: {by: flight}}", "cannot be used with options.concurrency"),
        ("{concurrency: {by: flight, on_park: run}}", "must be one of block, pass"),
        ("{placement: {spread: rack}}", "must be one of node, zone"),
        ("{placement: {zone: [a]}}", "must be a string"),
        ("{share: 0}", "must be from 1 to 100"),
        ("{retain: 30m}", "must be at least as long as the deduplication window of 3600 seconds"),
        ("{retain: 1d, dedup_window: 2d}", "deduplication window of 172800 seconds"),
        ("{deadline: {at: 3am}}", "must be a time of day"),
        ('{deadline: {at: "03:00", within: 2h}}', "`within` and `at` cannot be used together"),
        ('{deadline: {at: "03:00", zone: Mars/Base}}', "unknown time zone 'Mars/Base'"),
        ("{deadline: {within: 2h, zone: UTC}}", "has no effect without `at`"),
        ("{deadline: {within: 0s}}", "must be greater than 0"),
        ("{deadline: {every: 0s}}", "must be greater than 0"),
        ("{deadline: {every: 1h}, durability: volatile}", "deadline"),
        ("{deadline: {}}", "the deadline sets no limit"),
        ("{deadline: {documents: 5}}", "must be a list of the minimum and maximum"),
        ("{deadline: {documents: [5, 1]}}", "the minimum 5 is greater than the maximum 1"),
        ("{deadline: {within: 2h, route: ops}}", "unknown field route"),
        ("{max_failed: some}", "a number of documents or a percentage"),
        ("{track: {a: 'x +'}}", "unexpected end"),
        ("{" + "track: {" + ", ".join(f"k{n}: x" for n in range(17)) + "}}", "track_fields_max"),
        ("[]", "must be a map"),
    ],
)
def test_a_bad_option_is_told(options: str, what: str) -> None:
    findings = with_steps("  - {id: a, type: stop}", options).findings
    assert any(what in str(finding) for finding in findings), format_findings(findings)


@pytest.mark.parametrize("options", ["{dedup_window: soon}", "{retain: long}"])
def test_an_invalid_duration_is_reported_once(options: str) -> None:
    assert len(with_steps("  - {id: a, type: stop}", options).findings) == 1


def test_a_deadline_is_read_with_its_zone_and_documents() -> None:
    options = '{deadline: {at: "03:00", zone: Europe/Berlin, documents: [1, 5000]}}'
    definition = assert_valid(with_steps("  - {id: a, type: stop}", options))
    assert definition.options.deadline == Deadline("03:00", "Europe/Berlin", 0, 1, 5000)


def test_a_process_without_trigger_is_started_by_hand() -> None:
    definition = assert_valid(with_steps("  - {id: a, type: stop}"))
    assert (definition.trigger.type, definition.trigger.consumes) == ("manual", False)


def test_an_error_in_a_quoted_expression_counts_the_quote() -> None:
    findings = with_steps('  - {id: a, type: filter, if: "1 + $foo"}').findings
    assert (findings[0].line, findings[0].column) == (5, 36)


def test_a_once_step_without_verify_is_neither_a_warning_nor_a_fault() -> None:
    parsed = with_steps("  - {id: a, type: http.request, connection: desk, method: POST}")
    assert_valid(parsed)
    assert parsed.warnings == ()


def test_too_many_steps_are_refused() -> None:
    many = "\n".join(f"  - {{id: s{n}, type: stop}}" for n in range(6))
    text = f"molecule: 2\nprocess: p\nsteps:\n{many}\n"
    findings = parse(text, Limits(steps_per_process_max=5)).findings
    assert [finding.what for finding in findings] == [
        "the process has more than the limit of 5 steps (steps_per_process_max)"
    ]


def test_a_step_that_cannot_be_made_has_its_other_faults_told_too() -> None:
    steps = "- {id: a, type: http.request, connection: desk, body: x, timeout: 5, on_error: no}"
    assert [finding.where for finding in with_steps(steps).findings] == [
        "steps[0]",
        "steps[0].timeout",
        "steps[0].on_error",
    ]
