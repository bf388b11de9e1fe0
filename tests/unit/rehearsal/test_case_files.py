"""Test case results: passes, differences and missing answers."""

import pytest

from tests.unit.rehearsal.case_runner import problems, report

ASK = "- {id: ask, type: http.request, connection: desk, path: '/rates/${currency}'}"
TELL = "- {id: tell, type: http.request, connection: desk, method: POST, path: /late}"


def test_a_case_that_says_what_happens_holds() -> None:
    steps = "- {id: double, type: map, to: {n: n * 2}}"
    assert problems(steps, "input: [{n: 2}]\nexpect: {documents: [{n: 4}]}") == []


def test_another_document_is_shown_as_a_difference() -> None:
    steps = "- {id: double, type: map, to: {n: n * 2}}"
    (result,) = problems(steps, "input: [{n: 2}]\nexpect: {documents: [{n: 5}]}")
    assert result.splitlines() == [
        "documents differ (- expected, + actual):",
        '  -{"n":5}',
        '  +{"n":4}',
    ]


def test_true_is_not_one_and_two_is_two_point_zero() -> None:
    steps = "- {id: it, type: map, to: {a: a, b: b}}"
    case = "input: [{a: 2.0, b: true}]\nexpect: {documents: [{a: 2, b: %s}]}"
    assert problems(steps, case % "true") == []
    assert problems(steps, case % "1")


def test_a_case_without_a_state_expects_that_it_completes() -> None:
    steps = "- {id: no, type: raise, code: too_late, message: no}"
    (result,) = problems(steps, "input: [{}]\nexpect: {effects: []}")
    assert result == "state: expected COMPLETED, got FAILED at no: too_late: no"
    assert problems(steps, "input: [{}]\nexpect: {error: too_late}") == []
    assert problems(steps, "input: [{}]\nexpect: {error: too_early}")


def test_an_operation_without_an_answer_says_what_to_write() -> None:
    (result,) = problems(ASK, "input: [{currency: EUR}]\nexpect: {}")
    assert result.splitlines() == [
        "ask is called (GET /rates/EUR), and the test case has no answer for it; add",
        "  answers:",
        "    ask: [{status: 200, body: {name: value}}]",
    ]


def test_a_missing_answer_is_reported_with_the_number_of_answers() -> None:
    case = "input: [{currency: A}, {currency: B}]\nanswers: {ask: [{status: 200}]}\nexpect: {}"
    (result,) = problems(ASK, case)
    assert result.startswith("ask makes call 2 (GET /rates/B), beyond the 1 listed in `answers`")


def test_an_answer_goes_through_the_operation_itself() -> None:
    case = """
        input: [{currency: EUR}]
        answers: {ask: %s}
        expect: %s
    """
    found = "[{status: 200, body: {rate: 1.1}}]"
    assert problems(ASK, case % (found, "{documents: [{rate: 1.1}]}")) == []
    assert problems(ASK, case % ("[{status: 404}]", "{error: http_404}")) == []
    assert problems(ASK, case % ("{error: permanent, code: gone}", "{error: gone}")) == []
    (result,) = problems(ASK, case % ("[{code: 200}]", "{}"))
    assert (
        result == 'an HTTP answer must have the form {status, headers, body}, but got {"code":200}'
    )


@pytest.mark.parametrize(
    "steps",
    [
        "- {id: ask, type: http.request, connection: desk, path: /a, output: {into: rate}}",
        """\
        - id: both
          type: parallel
          into: rate
          paths: {one: [{id: ask, type: http.request, connection: desk, path: /a}]}
        - {id: one, type: map, merge: true, to: {rate: rate.one}}
        """,
        """\
        - {id: add, type: map, merge: true, to: {rate: '1'}}
        - {id: ask, type: http.request, connection: desk, path: /a, output: {into: rate}}
        """,
    ],
)
def test_a_request_without_a_body_takes_what_is_found_out_for_it(steps: str) -> None:
    """The case needs no input then: it begins with null, as the request does."""
    head = "trigger: {type: http.listen, method: GET, path: /rates}\n"
    case = "answers: {ask: {status: 200, body: 7}}\nexpect: {documents: [{rate: 7}]}"
    assert problems(steps, case, head=head) == []


def test_rows_are_the_answer_of_a_query() -> None:
    steps = "- {id: ask, type: sql.query, connection: store, statement: SELECT a, rows: %s}"
    case = "input: [{}]\nanswers: {ask: [[{a: 1}, {a: 2}]]}\nexpect: %s"
    assert problems(steps % "each", case % "{documents: [{a: 1}, {a: 2}]}") == []
    assert problems(steps % "all", case % "{documents: [[{a: 1}, {a: 2}]]}") == []
    assert problems(steps % "one", case % "{error: data}") == []


def test_a_write_only_step_needs_no_answer_and_counts_as_an_effect() -> None:
    steps = "- {id: keep, type: sql.upsert, connection: store, table: t, match: [a]}"
    case = "input: [{a: 1}]\nexpect: {effects: %s}"
    assert problems(steps, case % "[keep]") == []
    assert problems(steps, case % "[{step: keep, target: upsert t a=1, sent: {a: 1}}]") == []
    (result,) = problems(steps, case % "[{step: keep, sent: {a: 2}}]")
    assert '-{"sent":{"a":2},"step":"keep"}' in result
    assert '+{"sent":{"a":1},"step":"keep"}' in result
    assert problems(steps, case % "[]")


def test_an_http_body_is_compared_as_json() -> None:
    case = """
        input: [{flight: UA15}]
        answers: {tell: {status: 201}}
        expect: {effects: [{step: tell, target: POST /late, sent: {flight: UA15}}]}
    """
    assert problems(TELL, case) == []


def test_time_passes_without_anybody_waiting() -> None:
    steps = f"""
        - {{id: rest, type: wait, for: 20d}}
        {TELL[:-1]}, retry: {{max: 3, first: 1h, cap: 8h}}}}
    """
    case = """
        input: [{}]
        answers: {tell: [{status: 429}, {status: 429}, {status: 201}]}
        expect: {effects: [tell]}
    """
    assert problems(steps, case) == []


def test_a_time_out_of_the_execution_ends_it() -> None:
    steps = "- {id: rest, type: wait, for: 2h}"
    assert (
        problems(steps, "input: [{}]\nexpect: {state: FAILED}", head="options: {timeout: 1h}\n")
        == []
    )


def test_signals_are_told_and_without_one_it_waits() -> None:
    steps = "- {id: ok, type: await, signal: approved, output: {into: by}}"
    result = "input: [{n: 1}]\nsignals: [{name: approved, value: Ada}]\n"
    assert problems(steps, result + "expect: {documents: [{n: 1, by: Ada}]}") == []
    assert problems(steps, "input: [{n: 1}]\nexpect: {state: WAITING}") == []


def test_documents_that_failed_alone_are_dead_letters() -> None:
    steps = """
        - id: each
          type: foreach
          steps: [{id: sure, type: assert, that: n > 0}]
    """
    case = """
        input: [{n: 1}, {n: 0}]
        expect:
          state: FAILED
          dead_letters: [{step: sure, document: {n: 0}}]
    """
    assert problems(steps, case) == []


def test_the_answer_to_an_http_caller_is_compared_by_the_fields_that_are_written() -> None:
    steps = "- {id: say, type: respond, status: 201, body: {order: '${n}'}}"
    case = "input: [{n: 7}]\nexpect: {answer: {status: 201, body: {order: %s}}}"
    assert problems(steps, case % "7") == []
    assert problems(steps, case % "8")


def test_rows_of_key_tables_are_there_before_and_written_as_in_a_cluster() -> None:
    steps = """
        - {id: seen, type: table.get, table: stock, key: id, output: {into: left}}
        - {id: new, type: table.put, table: stock, key: other, value: 1, if: absent}
    """
    case = """
        input: [{id: A, other: %s}]
        tables: {stock: {A: 5}}
        expect: %s
    """
    assert problems(steps, case % ("B", "{documents: [{id: A, other: B, left: 5}]}")) == []
    assert problems(steps, case % ("A", "{error: table_conflict}")) == []


def test_names_that_expressions_see_can_be_given() -> None:
    steps = (
        "- {id: it, type: map, to: {site: $environment.values.site, at: $now(), of: $trigger.path}}"
    )
    case = """
        input: [{}]
        at: "2026-03-01T08:00:00Z"
        values: {site: A}
        trigger: {path: /x}
        expect: {documents: [{site: A, at: "2026-03-01T08:00:00.000Z", of: /x}]}
    """
    assert problems(steps, case) == []


def test_a_schedule_brings_its_own_document() -> None:
    head = "trigger: {type: schedule, every: 1h, input: {n: 4}}\n"
    assert (
        problems("- {id: a, type: wait, for: 1s}", "expect: {documents: [{n: 4}]}", head=head) == []
    )


def test_an_input_rejected_at_admission_is_reported() -> None:
    (result,) = problems(
        "- {id: end, type: stop}",
        "input: [{a: 1}]\nexpect: {}",
        head="options: {concurrency: {by: plane}}\n",
    )
    assert result.startswith("the input was rejected: options.concurrency.by")


@pytest.mark.parametrize(
    ("case", "told"),
    [
        ("input: [{}]", "expect is missing"),
        ("expect: {effects: [tel]}", "orders has no step tel (did you mean tell?)"),
        ("answers: {tel: []}\nexpect: {}", "orders has no step tel (did you mean tell?)"),
        ("answers: {note: []}\nexpect: {}", "note is a log step, which makes no external call"),
        ("answers: {tell: [{error: transient}]}\nexpect: {}", "must be one of transient.definite"),
        (
            "crash: {after: tell, before: tell}\nexpect: {}",
            "must have exactly one of `before`, `during` and `after`",
        ),
        ("expect: {stat: FAILED}", "unknown field stat (did you mean state?)"),
        ("expect: {state: DONE}", "must be one of COMPLETED"),
        ("at: today\nexpect: {}", "must be a timestamp with a time zone"),
    ],
)
def test_faults_of_a_case_are_told_with_their_place(case: str, told: str) -> None:
    found = report(f"{TELL}\n- {{id: note, type: log, message: x}}", case)
    assert any(told in str(finding) for finding in found.findings), found
    assert all(finding.file == "tests/orders.yaml" for finding in found.findings)
    assert found.results == ()


def test_a_process_with_a_fault_is_not_tried() -> None:
    found = report("- {id: it, type: mop}", "expect: {}")
    assert [finding.what for finding in found.findings] == ["unknown step type mop"]


def test_numbers_too_large_for_an_integer_are_compared_as_they_are() -> None:
    steps = "- {id: it, type: map, to: {a: '$power(2, 70)', b: '$power(10, 3)'}}"
    assert (
        problems(steps, "input: [{}]\nexpect: {documents: [{a: 1180591620717411303424, b: 1000}]}")
        == []
    )
    assert problems(steps, "input: [{}]\nexpect: {documents: [{a: 1.2e21, b: 1000}]}")


@pytest.mark.parametrize(
    ("fields", "heard"),
    [
        ("status: 204, headers: {content-type: application/json}", '{status: 204, body: ""}'),
        ("headers: {content-type: application/json}, body: no", "{status: 200, body: no}"),
    ],
)
def test_an_answer_that_only_calls_itself_json_is_told_as_text(fields: str, heard: str) -> None:
    steps = f"- {{id: it, type: respond, {fields}}}"
    case = f"input: [{{}}]\nexpect: {{answer: {heard}}}"
    (result,) = report(steps, case, everywhere=True).results
    assert result.problems == ()


def test_a_step_is_named_by_its_id_also_where_that_looks_like_a_number() -> None:
    steps = "- {id: '01', type: http.request, connection: desk, method: PUT, path: /x}"
    for effect in ("01", "{step: 01, target: PUT /x}"):
        case = f"input: [{{}}]\nanswers: {{01: {{status: 200}}}}\nexpect: {{effects: [{effect}]}}"
        assert problems(steps, case) == []


def test_signals_that_are_no_list_are_a_fault_and_not_left_out() -> None:
    steps = "- {id: w, type: await, signal: told, timeout: 2d}"
    case = "input: [{}]\nsignals: {name: told}\nexpect: {}"
    (result,) = [str(finding) for finding in report(steps, case).findings]
    assert "5:14 cases[0].signals: must be a list (such as" in result


@pytest.mark.parametrize("answer", ["{status: soon}", "{status: }", "{status: 200, headers: [a]}"])
def test_an_answer_that_is_none_over_http_is_told_and_no_fault_of_the_step(answer: str) -> None:
    case = f"input: [{{currency: EUR}}]\nanswers: {{ask: {answer}}}\nexpect: {{}}"
    (result,) = problems(ASK, case)
    assert result.startswith("an HTTP answer must have the form {status, headers, body}, but got {")


def test_a_body_that_the_listener_refuses_begins_no_execution() -> None:
    head = "trigger: {type: http.listen, path: /o, dedup: $trigger.headers.id, schema: %s}\n"
    steps = "- {id: it, type: map, to: {a: n}}"
    for request in ("", "trigger: {headers: {id: '7'}}\n"):
        case = f"input: {{n: one}}\n{request}expect: {{}}"
        assert problems(steps, case, head=head % "{properties: {n: {type: string}}}") == []
        (result,) = problems(steps, case, head=head % "{properties: {n: {type: integer}}}")
        assert result.startswith("the input was rejected: the body does not match the schema")


def test_a_case_reads_and_answers_as_the_listener_declares() -> None:
    more = {
        "head": "trigger: {type: http.listen, path: /o, schema: n, responses: {200: n}}\n",
        "files": {"schemas/n.yaml": "fields: {n: integer}"},
    }
    steps, case = "- {id: it, type: map, to: {n: n / 2}}", "input: <o><n>%d</n></o>\nexpect: %s"
    assert problems(steps, case % (4, "{answer: {body: {n: 2}}}"), **more) == []
    (result,) = problems(steps, case % (3, "{}"), **more)
    assert "status 200 at n: expected a whole number" in result


def test_a_row_may_have_a_column_that_is_called_done() -> None:
    fields = "statement: SELECT 1, rows: one, output: {into: task}"
    steps = f"- {{id: ask, type: sql.query, connection: store, {fields}}}"
    expected = "expect: {documents: [{task: {done: true}}]}"
    for answer in ("{done: true}", "[{done: true}]"):
        case = f"input: [{{}}]\nanswers: {{ask: {answer}}}\n{expected}"
        assert problems(steps, case) == []
