"""Repositories of several files, and packages as bytes."""

import hashlib
import re

import pytest

from molecule.config import Limits
from molecule.definition.package import build, open_package
from molecule.definition.resources.build_results import BuildResult
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import DamagedData, InvalidProcess, StepError
from molecule.model.naming.ids import DocumentId
from tests.unit.definition.builders import REGISTRY, format_findings
from tests.unit.definition.late_flights import FILES


def with_files(**changed: bytes | None) -> BuildResult:
    """The late-flights repository with some files changed; `a__b` is `a/b`, None takes one away."""
    files: dict[str, bytes] = dict(FILES)
    for name, content in changed.items():
        folder, _, rest = name.partition("__")
        suffix = ".csv" if folder == "tables" else ".yaml"
        path = f"{folder}/{rest.replace('_', '-')}{suffix}"
        files.pop(path, None)
        if content is not None:
            files[path] = content
    return build(files, "dev", REGISTRY)


def an_environment(**connections: str) -> bytes:
    texts = {
        "inbox": "{root: /srv/inbox}",
        "warehouse": '{url: "sqlite:////srv/late.db"}',
        "airline_desk": '{base_url: "https://desk.internal"}',
        **connections,
    }
    lines = [f"  {name.replace('_', '-')}: {text}" for name, text in texts.items()]
    return ("environment: dev\nconnections:\n" + "\n".join(lines) + "\n").encode()


def test_a_version_is_the_sha256_of_its_package_whatever_the_order_of_files() -> None:
    once = build(FILES, "dev", REGISTRY).versions[0]
    again = build(dict(reversed(FILES.items())), "dev", REGISTRY).versions[0]
    assert once.version == hashlib.sha256(once.package).hexdigest()
    assert once == again


def test_another_environment_gives_the_same_version() -> None:
    other = FILES["environments/dev.yaml"].replace(b"environment: dev", b"environment: prod")
    files = {**FILES, "environments/prod.yaml": other}
    versions = [build(files, name, REGISTRY).versions[0].version for name in ("dev", "prod")]
    assert versions[0] == versions[1]


def test_texts_of_a_connection_reach_a_worker_as_they_are_written() -> None:
    headers = "{x-tenant: 0042, x-api: 1.10, x-on: True, x-many: 7}"
    desk = f'{{base_url: "https://desk.internal", headers: {headers}}}'
    built = with_files(environments__dev=an_environment(airline_desk=desk))
    assert built.findings == ()
    opened = open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    found = opened.connections["airline-desk"].config.text_map("headers")
    assert found == {"x-tenant": "0042", "x-api": "1.10", "x-on": "True", "x-many": "7"}
    assert b'"x-many":7' in built.environment_settings, "the bytes that it had before"


@pytest.mark.parametrize("path", ["processes/late-flights.yaml", "tables/airlines.csv"])
def test_a_change_in_a_file_it_uses_gives_another_version(path: str) -> None:
    changed = build({**FILES, path: FILES[path] + b"\n"}, "dev", REGISTRY)
    assert changed.versions[0].version != build(FILES, "dev", REGISTRY).versions[0].version


def test_a_file_it_does_not_use_changes_nothing() -> None:
    more = with_files(connections__other=b"connection: other\nconnector: file\n")
    assert more.versions == build(FILES, "dev", REGISTRY).versions


def test_faults_of_all_files_are_found_at_once() -> None:
    built = with_files(
        connections__inbox=b"connection: outbox\nconnector: fil\n",
        connections__airline_desk=(
            b"connection: airline-desk\nconnector: http\n"
            b"options: {base_url: 'http://x', poool: 1}\nbreaker: {}\n"
        ),
        tables__airlines=b"carrier,name\nUA\nAA,x\nAA,y\n,z\n",
        environments__dev=an_environment(warehouse="{url: 'mysql://x'}") + b"require: {}\n",
        processes__late_flights=b"molecule: 2\n",
    )
    assert built.versions == ()
    assert built.environment_settings == b""
    text = "\n".join(format_findings(built.findings))
    for what in (
        "an address cannot be set in a connection file",
        "unknown field poool (did you mean pool?)",
        "breaker: failures is missing",
        "environments/dev.yaml:6:1 require: require is not supported in this release",
        "the name outbox does not match the file name inbox",
        "unknown connector fil (did you mean file?)",
        "tables/airlines.csv:2:1 the row has 1 fields, but the header has 2",
        "tables/airlines.csv:4:1 carrier: duplicate key 'AA'",
        "tables/airlines.csv:5:1 carrier: the key in the first column is empty",
        "the process name is missing",
        "steps is missing",
    ):
        assert what in text


@pytest.mark.parametrize(
    ("settings", "what"),
    [
        ("{}", "base_url is missing"),
        ("{base_url: 'ftp://x'}", "base_url: must be http"),
        ("{base_url: 'http://user:pw@x'}", "without credentials"),
        (
            "{base_url: 'http://x', credential: Hunter2}",
            "must be a reference to a secret, not the secret itself",
        ),
        ("{base_url: 'http://x', pol: 1}", "unknown field pol"),
        ("{base_url: 'http://x', auth: {type: magic}}", "auth.type: must be one of"),
        ("{base_url: 'http://x', auth: {type: bearer}}", "requires a credential"),
        ('{base_url: "http://x", headers: {"a b": c}}', "'a b' has an invalid name or value"),
    ],
)
def test_bad_settings_of_a_connection_are_told_with_its_name(settings: str, what: str) -> None:
    built = with_files(environments__dev=an_environment(airline_desk=settings))
    found = [finding for finding in built.findings if what in finding.what]
    assert found, format_findings(built.findings)
    assert found[0].where.startswith("connections.airline-desk")
    assert found[0].line == 5


def test_missing_files_are_told() -> None:
    assert "create environments/dev.yaml" in str(with_files(environments__dev=None).findings[0])
    assert "add connections/inbox.yaml" not in str(build(FILES, "dev", REGISTRY).findings)
    missing = with_files(connections__inbox=None, tables__airlines=None)
    text = "\n".join(format_findings(missing.findings))
    assert "unknown connection inbox" in text
    assert "unknown table airlines (create tables/airlines.csv)" in text
    assert "there are no process files" in str(with_files(processes__late_flights=None).findings[0])


def test_one_process_in_two_files_is_refused() -> None:
    twice = with_files(processes__copy=FILES["processes/late-flights.yaml"])
    assert "late-flights is also defined in another file" in str(twice.findings[0])


def test_connections_and_tables_may_stand_in_folders_and_travel_with_the_version() -> None:
    moved = {
        path.replace("connections/", "connections/team/").replace("tables/", "tables/team/"): text
        for path, text in FILES.items()
    }
    built = build(moved, "dev", REGISTRY)
    assert built.findings == ()
    opened = open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    as_ever = build(FILES, "dev", REGISTRY)
    same = open_package(as_ever.versions[0].package, as_ever.environment_settings, REGISTRY)
    assert opened.tables == same.tables
    assert sorted(opened.connections) == sorted(same.connections)


def test_a_name_that_two_files_have_is_refused() -> None:
    files = dict(FILES)
    files["connections/team/inbox.yaml"] = files["connections/inbox.yaml"]
    files["tables/team/airlines.csv"] = files["tables/airlines.csv"]
    assert format_findings(build(files, "dev", REGISTRY).findings) == [
        (
            "connections/team/inbox.yaml:1:1 the name inbox is already used by "
            "connections/inbox.yaml (rename one of the files)"
        ),
        (
            "tables/team/airlines.csv:1:1 the name airlines is already used by "
            "tables/airlines.csv (rename one of the files)"
        ),
    ]


def test_every_table_that_a_step_names_in_a_list_travels_with_the_version() -> None:
    process = (
        b"molecule: 2\nprocess: p\nsteps: [{id: a, type: sql.transform, statement: FROM documents,"
        b" tables: [one, two]}]\n"
    )
    files = {
        "processes/p.yaml": process,
        "environments/dev.yaml": b"environment: dev\n",
        **{f"tables/{name}.csv": b"id\n1\n" for name in ("one", "two", "three")},
    }
    built = build(files, "dev", REGISTRY)
    opened = open_package(built.versions[0].package, built.environment_settings, REGISTRY)
    assert sorted(opened.tables) == ["one", "two"]
    del files["tables/two.csv"]
    (finding,) = format_findings(build(files, "dev", REGISTRY).findings)
    assert "steps[0].tables[1]: unknown table two" in finding


def test_a_table_that_is_not_utf_8_is_refused() -> None:
    built = with_files(tables__airlines=FILES["tables/airlines.csv"] + b"X,\xff\n")
    offset = len(FILES["tables/airlines.csv"]) + 2
    assert [f.what for f in built.findings] == [f"invalid utf-8 at byte {offset}"]


def test_only_a_line_end_ends_a_row_of_a_table() -> None:
    table = FILES["tables/airlines.csv"] + "XX,A\u2028B\x0cC\n".encode()
    built = with_files(tables__airlines=table)
    assert built.findings == ()


def test_a_package_over_the_bound_is_refused() -> None:
    built = build(FILES, "dev", REGISTRY, Limits(package_bytes_max=100))
    assert "package_bytes_max" in built.findings[0].what


def test_an_environment_that_does_not_fit_is_refused_at_opening() -> None:
    built = build(FILES, "dev", REGISTRY)
    poorer = with_files(environments__dev=an_environment()).environment_settings
    without = poorer.replace(b"base_url", b"base_uri")
    with pytest.raises(InvalidProcess, match="base_url is missing"):
        open_package(built.versions[0].package, without, REGISTRY)


@pytest.mark.parametrize("garbage", [b"", b"[]", b"{}", b'{"format":2,"files":{}}', b"\xff"])
def test_bytes_that_are_no_package_are_damaged_data(garbage: bytes) -> None:
    settings = build(FILES, "dev", REGISTRY).environment_settings
    with pytest.raises(DamagedData):
        open_package(garbage, settings, REGISTRY)
    with pytest.raises(DamagedData):
        open_package(build(FILES, "dev", REGISTRY).versions[0].package, garbage, REGISTRY)


def test_admission_refuses_a_document_without_the_concurrency_key() -> None:
    built = build(FILES, "dev", REGISTRY)
    door = open_package(built.versions[0].package, built.environment_settings, REGISTRY).stamper
    with pytest.raises(
        StepError, match=r"options\.concurrency\.by: tailnum must return a non-empty string"
    ) as e:
        door.stamp([Document(DocumentId("0"), {"flight": "1", "carrier": "UA"})], now_ms=0)
    assert e.value.error_class is ErrorClass.DATA


@pytest.mark.parametrize(
    ("limits", "said"),
    [
        (
            Limits(concurrency_key_length_max=5),
            (
                "options.concurrency.by returned 6 characters, which exceeds the limit of 5 "
                "(concurrency_key_length_max)"
            ),
        ),
        (
            Limits(track_value_length_max=1),
            (
                "options.track.flight returned 3 characters, which exceeds the limit of 1 "
                "(track_value_length_max)"
            ),
        ),
    ],
)
def test_admission_refuses_keys_over_their_length_limit(limits: Limits, said: str) -> None:
    built = build(FILES, "dev", REGISTRY)
    opened = open_package(built.versions[0].package, built.environment_settings, REGISTRY, limits)
    document = Document(DocumentId("0"), {"flight": "1", "carrier": "UA", "tailnum": "N14228"})
    with pytest.raises(StepError, match=re.escape(said)) as refused:
        opened.stamper.stamp([document], now_ms=0)
    assert refused.value.error_class is ErrorClass.LIMIT


def test_a_trigger_switched_off_or_not_named_is_off() -> None:
    assert not with_files(environments__dev=an_environment()).versions[0].trigger_on
    off = an_environment() + b"triggers: {late-flights: off}\n"
    assert not with_files(environments__dev=off).versions[0].trigger_on
    unknown = an_environment() + b"triggers: {late-flihgts: on}\n"
    assert "unknown process late-flihgts" in str(with_files(environments__dev=unknown).findings)


@pytest.mark.parametrize(("process", "doubts"), [("late-flights", 0), ("late-fligths", 1)])
def test_a_trigger_on_a_process_outside_the_repository_gets_a_warning(
    process: str, doubts: int
) -> None:
    text = f"trigger: {{type: process, process: {process}}}\nsteps: [{{id: s, type: stop}}]\n"
    built = with_files(processes__tell=f"molecule: 2\nprocess: tell\n{text}".encode())
    assert built.findings == ()
    assert [one.what for one in built.warnings if not one.code] == [
        (
            f"this repository has no process {process} that runs its own executions, "
            "so the trigger fires only if it is deployed from elsewhere"
        )
    ] * doubts
