"""The warnings of `molecule process lint`, and the cases in which it must not warn."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import LintResult, lint
from tests.tidy.source import ROOT

REGISTRY = discover(extensions=False)
HEAD = "molecule: 2\nprocess: p\nowner: me\n"
DESK = "connection: desk\nconnector: http\n"
CASES = "process: p\ncases: [{name: a, input: [{order-id: 1, amount: 2}], expect: {}}]\n"


def linted(**files: str) -> LintResult:
    """Of files named by their folder; all are called p, d or desk."""
    stems = {"connections": "desk", "environments": "d"}
    given = {
        f"{folder}/{stems.get(folder, 'p')}.yaml": text.encode() for folder, text in files.items()
    }
    return lint(given, REGISTRY, Limits())


def lint_warnings(steps: str, *, cases: str = CASES, head: str = HEAD) -> list[str]:
    found = linted(processes=f"{head}steps:\n{steps}", connections=DESK, tests=cases)
    assert found.faults == ()
    return [f"{one.line}:{one.column} {one.what} ({one.hint})" for one in found.warnings]


def test_a_name_that_no_document_has_is_doubted_where_fields_are_known() -> None:
    steps = """\
- {id: a, type: map, to: {total: amount, "lines[]": amount}}
- {id: b, type: map, merge: true, to: {double: totl, all: lines}}
- {id: c, type: log, message: "${double} ${amount}"}
"""
    assert lint_warnings(steps) == [
        "6:48 the input has no field totl (did you mean total?)",
        (
            '7:44 the input has no field amount (for a string, write "amount" inside YAML\'s '
            "quotes; available: total, lines, double, all)"
        ),
    ]


def test_a_name_inside_of_a_new_object_is_doubted_too() -> None:
    (result,) = lint_warnings("- {id: a, type: map, to: {all: amount, bill: {total: amuont}}}")
    assert "5:54 the input has no field amuont" in result


def test_an_unquoted_string_gets_a_hint_to_quote_it() -> None:
    (result,) = lint_warnings("- {id: a, type: map, to: {state: accepted}}")
    assert 'write "accepted" inside YAML\'s quotes; available: amount, order-id)' in result


def test_no_field_warning_is_given_when_the_fields_are_unknown() -> None:
    steps = """\
- {id: a, type: map, to: $parse(amount)}
- {id: b, type: log, message: "${whatever}"}
"""
    assert lint_warnings(steps) == []
    assert (
        lint_warnings("- {id: b, type: map, to: {a: whatever}}", cases="process: q\ncases: []")
        == []
    )


def test_expressions_over_an_answer_are_not_taken_for_ones_over_the_document() -> None:
    get = "{id: a, type: http.paginate, connection: desk, items: orders, path: '/${amont}'}"
    (result,) = lint_warnings(f"- {get}")
    assert "the input has no field amont" in result


@pytest.mark.parametrize("match", ["type: lookup", "type: join, on: made_by"])
def test_fields_of_all_paths_are_known_behind_them_and_rows_where_they_match(match: str) -> None:
    process = f"""{HEAD}steps:
- id: way
  type: decision
  if: amount > 1
  then: [{{id: big, type: map, merge: true, to: {{size: '"big"'}}}}]
- {{id: name, {match}, table: planes, by: size, set: {{maker: made_by, year: yaer}}}}
- {{id: end, type: map, to: {{maker: maker, year: year}}}}
"""
    files = {
        "processes/p.yaml": process.encode(),
        "tests/p.yaml": CASES.encode(),
        "tables/planes.csv": b"id,made_by,year\n1,a,b\n",
    }
    found = lint(files, REGISTRY, Limits())
    assert found.faults == ()
    assert [one.where for one in found.warnings] == ["steps[1].set.year"]


def test_a_join_with_others_reads_the_fields_of_its_input() -> None:
    step = "- {id: a, type: join, others: amount > 1, by: amount, set: {b: %s}}"
    assert lint_warnings(step % "amount") == []
    assert len(lint_warnings(step % "whatever")) == 1


def test_fields_set_in_a_parallel_path_are_unavailable_after_it() -> None:
    steps = """\
- id: both
  type: parallel
  paths:
    one: [{id: a, type: map, merge: true, to: {price: amount}}]
    two: [{id: b, type: map, to: {left: amount}}]
- {id: end, type: map, to: {all: price, same: amount}}
"""
    (result,) = lint_warnings(steps)
    assert "has no field price" in result


def test_a_minus_in_the_name_of_a_field_is_a_subtraction() -> None:
    what = "the input has no field order"
    assert lint_warnings(
        "- {id: a, type: map, to: {id: order-id, same: '`order-id`', no: '\"order-id\"'}}"
    ) == [f"5:31 {what} (put the field name in backticks: `order-id`)"]


def test_an_option_without_effect_on_its_step_gets_a_warning() -> None:
    steps = """\
- id: a
  type: try
  retry: {max: 3}
  body: [{id: b, type: sort, by: amount}]
  finally: [{id: c, type: map, output: {into: x}, to: {n: amount}, retry: {max: 3}}]
- {id: d, type: dedup, key: amount, retry: {max: 3}, output: keep, in_progress: fail}
"""
    assert lint_warnings(steps) == [
        (
            "7:10 `retry` has no effect on this step (set it on the nested steps that call "
            "external systems, or use `retries` to run the whole body again)"
        ),
        "9:75 `retry` has no effect on this step (remove it)",
    ]


def test_a_post_that_only_asks_wants_its_answer_to_go_somewhere() -> None:
    step = "- {id: ask, type: http.request, connection: desk, method: POST, effect: pure%s}"
    (result,) = lint_warnings(step % "")
    assert result.startswith(
        "5:3 this step only reads data, but its result is discarded (set `output"
    )
    assert lint_warnings(step % ", output: replace") == []


@pytest.mark.parametrize("header", ["Idempotency-Key", "idempotency-key"])
def test_an_idempotency_key_that_all_requests_share_is_refused(header) -> None:
    step = "- {id: pay, type: http.request, connection: desk, method: PUT, %s}"
    fixed = step % f"headers: {{{header}: fixed}}"
    (error,) = linted(processes=f"{HEAD}steps:\n{fixed}", connections=DESK).faults
    assert "all requests have the same Idempotency-Key" in error.what
    assert lint_warnings(step % f'headers: {{{header}: "${{amount}}", Accept: text/csv}}') == []


def test_an_idempotency_key_of_a_connection_gets_a_warning() -> None:
    step = "- {id: pay, type: http.request, connection: desk, method: PUT, headers: '%s'}"
    found = linted(
        processes=f"{HEAD}steps:\n{step % '${extra}'}",
        connections=f"{DESK}options: {{headers: {{IDEMPOTENCY-KEY: fixed}}}}",
        environments="environment: d\nconnections: {desk: {base_url: 'https://desk.example.com'}}",
    )
    (warning,) = found.warnings
    assert warning.where == "connections.desk"
    assert "Idempotency-Key is ignored" in warning.what


def test_the_into_field_of_parallel_is_available_after_it() -> None:
    paths = "paths: {a: [{id: b, type: log, message: c}]}"
    steps = (
        f"- {{id: all, type: parallel, into: found, {paths}}}\n- {{id: d, type: filter, if: %s}}"
    )
    assert lint_warnings(steps % "found") == []
    assert len(lint_warnings(steps % "lost")) == 1


def test_a_process_wants_an_owner() -> None:
    head = HEAD.replace("owner: me\n", "")
    assert lint_warnings("- {id: a, type: stop}", head=head) == [
        "1:1 the process has no owner to contact when it fails (add `owner: NAME`)"
    ]


@pytest.mark.parametrize(
    ("text", "is_secret"),
    [
        ("password: hunter2", True),
        ("api_key: abc", True),
        ("password: env:DB", False),
        ("token_url: 'https://id.example.com'", False),
        ("url: 'postgresql://me:hunter2@db/x'", True),
        ("url: 'postgresql://me@db/x'", False),
        ("headers: {Authorization: Bearer abcdefghijklmnopqrst}", True),
    ],
)
def test_a_secret_in_an_environment_is_told_and_not_repeated(text: str, *, is_secret: bool) -> None:
    found = linted(
        processes=f"{HEAD}steps: [{{id: a, type: stop}}]",
        environments=f"environment: d\nconnections:\n  x:\n    {text}\n",
    )
    result = [one.what for one in found.warnings]
    assert any("secret" in what for what in result) == is_secret
    assert "hunter2" not in str(found.warnings)


def test_an_address_in_a_process_is_told_and_the_name_of_a_schema_is_not() -> None:
    steps = """\
- {id: a, type: http.request, connection: desk, path: "/x", headers: {to: "https://a.example.com"}}
- {id: b, type: validate, schema: {$schema: "http://json-schema.org/draft-07/schema#"}}
"""
    (result,) = lint_warnings(steps)
    assert result.startswith("5:75 this address is outside environments/")


def test_an_oauth2_scope_is_not_an_address() -> None:
    auth = "{type: oauth2.client_credentials, client: c, scope: 'https://api.example.com/.default'}"
    files = {"connections/api.yaml": f"connection: api\nconnector: http\nauth: {auth}\n".encode()}
    found = lint(files, REGISTRY, Limits())
    assert not [each for each in found.warnings if "address" in each.what]
    files["connections/api.yaml"] = files["connections/api.yaml"].replace(b"scope", b"client_url")
    assert [each for each in lint(files, REGISTRY, Limits()).warnings if "address" in each.what]


def test_a_file_that_nobody_reads_is_told() -> None:
    files = {"processes/a.yaml": f"{HEAD}steps: [{{id: a, type: stop}}]".encode()}
    (result,) = lint({**files, "tests/a.yml": b""}, REGISTRY, Limits()).warnings
    assert str(result) == (
        "tests/a.yml:1:1 this file is ignored because its extension is .yml (rename it to "
        "end in .yaml)"
    )


def test_faults_are_those_of_every_environment_each_once() -> None:
    found = linted(
        processes=f"{HEAD}steps: [{{id: a, type: http.request, connection: desk, pat: /}}]",
        connections=DESK,
        environments="environment: d\nvalue: {}\n",
    )
    assert [(one.file, one.what) for one in found.faults] == [
        ("environments/d.yaml", "unknown field value"),
        ("processes/p.yaml", "unknown field pat"),
    ]


def test_the_repository_of_the_demo_has_neither() -> None:
    root = ROOT / "molecule" / "demo" / "repository"
    files = {
        path.relative_to(root).as_posix(): path.read_bytes()
        for path in root.rglob("*")
        if path.is_file()
    }
    assert len(files) > 5
    assert lint(files, REGISTRY, Limits()) == LintResult((), ())


def test_the_field_of_a_decision_is_known_behind_it() -> None:
    steps = """\
- {id: ok, type: approval, show: {what: amount}}
- {id: a, type: map, to: {all: decision, none: decide}}
"""
    (result,) = lint_warnings(steps)
    assert "has no field decide" in result


def test_a_query_into_a_field_wants_to_know_whether_that_is_a_list() -> None:
    query = "{id: q, type: file.list, connection: desk, output: %s}"
    files = {"processes": f"{HEAD}steps:\n- {query}", "connections": DESK.replace("http", "file")}

    def told(output: str) -> list[str]:
        given = {**files, "processes": files["processes"] % output}
        return [one.what for one in linted(**given).faults if "null, one row or a list" in one.what]

    assert told("{into: found}") == [
        "found will be null, one row or a list, depending on how many rows are returned"
    ]
    assert told("{into: found}, rows: all") == told("replace") == []


def test_until_can_read_the_fields_that_the_iteration_outputs() -> None:
    steps = """\
- id: r
  type: repeat
  until: done
  max: 3
  steps: [{id: a, type: map, merge: true, to: {done: amount = 2}}]
"""
    assert lint_warnings(steps) == []


@pytest.mark.parametrize(
    "source",
    [
        "amount /* order-id, don't */",
        "$contains($string(amount), /order-id/)",
        'amount & "not \\" order-id"',
    ],
)
def test_a_minus_in_a_comment_a_pattern_or_a_text_is_no_subtraction(source: str) -> None:
    steps = f"- id: a\n  type: map\n  to:\n    x: >-\n      {source}\n"
    found = linted(processes=f"{HEAD}steps:\n{steps}", tests=CASES)
    assert found.faults == ()
    assert [one.what for one in found.warnings if "subtraction" in one.what] == []


def test_the_name_of_an_xml_namespace_is_no_address() -> None:
    layout = "{record: r, namespace: 'http://a.example/1', namespaces: {b: 'http://b.example/1'}}"
    assert lint_warnings(f"- {{id: a, type: combine, format: xml, layout: {layout}}}") == []


def test_a_secret_is_told_wherever_it_stands() -> None:
    head = f'{HEAD}description: "https://ann:hunter2@crm.example.com"\n'
    (result,) = lint_warnings("- {id: a, type: stop}", head=head)
    assert result.startswith("4:14 this value looks like a plaintext secret")


def test_a_case_without_documents_says_nothing_of_their_fields() -> None:
    empty = "process: p\ncases: [{name: a, input: [], expect: {}}]\n"
    assert lint_warnings("- {id: a, type: map, to: {all: amount}}", cases=empty) == []
