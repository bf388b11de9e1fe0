"""A build lists the steps that an earlier release ran differently, until their file chooses."""

import json

import pytest

from molecule.cli.authoring import language_upgrade as command
from molecule.component.registry import discover
from molecule.definition import package
from molecule.definition.resources.changed_behavior import CHANGES

REGISTRY = discover()
CONNECTIONS = {
    "db": ("sql", {"url": "postgresql://app@127.0.0.1/erp"}),
    "erp": ("sql", {"url": "sqlserver://app@127.0.0.1/erp"}),
    "api": ("http", {"base_url": "http://127.0.0.1"}),
}
READ = {"id": "read", "type": "sql.query", "connection": "db", "statement": "SELECT * FROM t"}
PAY = {"id": "pay", "type": "http.request", "connection": "api", "method": "POST", "path": "/p"}
KEEP = {"id": "keep", "type": "sql.upsert", "connection": "db", "table": "u", "match": "id"}
ADD = {"id": "add", "type": "sql.insert", "connection": "db", "table": "u", "exactly_once": True}
MARK = {"id": "mark", "type": "sql.execute", "connection": "db", "effect": "idempotent"}
MARK |= {"statement": "UPDATE t SET taken = true WHERE id = :id", "parameters": {"id": "id"}}
GET = {"id": "get", "type": "http.request", "connection": "api", "path": "/a/${id}"}
PAGES = {"id": "list", "type": "http.paginate", "connection": "api", "path": "/a", "by": "page"}
CALL = {"id": "call", "type": "sql.call", "connection": "erp", "routine": "book"}
REPLACE = {"id": "load", "type": "sql.replace", "connection": "db", "table": "u"}
ASK = {"id": "ask", "type": "approval", "timeout": "1h"}
DEDUP = {"id": "new", "type": "dedup", "key": "id", "window": "1h"}
REFUND = {"id": "try", "type": "try", "body": [PAY | {"effect": "once"}, KEEP]}
REFUND |= {"catch": [{"steps": [PAY | {"id": "refund"}]}]}
LISTENER = {"type": "http.listen", "method": "POST", "path": "/o", "dedup": "id"}
WATCH = {"type": "sql.watch", "connection": "db", "table": "t", "watermark": "at", "key": "id"}

# The process, the step that the note names, and the choices of that step or of the options.
CASES = {
    "turns": ({"steps": [READ, ASK, PAY, MARK]}, "ask", {"overlap": ("allow", "queue")}),
    "turns_after_diff": (
        {
            "steps": [READ, {"id": "changes", "type": "diff", "by": "id"}, ADD],
            "options": {"concurrency": {"by": "region"}},
        },
        "add",
        {"overlap": ("queue",)},
    ),
    "delayed_writes": ({"steps": [ASK, KEEP]}, "ask", {"overlap": ("allow",)}),
    "resent_requests": ({"trigger": LISTENER, "steps": [PAY]}, "", {"dedup_window": ("1h", "30d")}),
    "undeclared_statements": (
        {"steps": [CALL | {"connection": "db"}, READ, DEDUP, ADD]},
        "call",
        {"write_kind": ("clear", "append")},
    ),
    "reversed_requests": ({"steps": [DEDUP, REFUND]}, "try/pay", {}),
    "concurrent_gets": ({"steps": [READ, GET]}, "get", {"effect": ("idempotent", "pure")}),
    "procedures": (
        {"steps": [CALL | {"return_status": "fail"}]},
        "call",
        {"atomic": (True, False)},
    ),
    "rolled_back_procedures": (
        {"steps": [CALL | {"atomic": True}]},
        "call",
        {"return_status": ("output", "fail")},
    ),
    "lists_before_deletions": (
        {"steps": [PAGES, REPLACE | {"table_rules": "check"}]},
        "list",
        {"more": ("false", "has_more")},
    ),
    "cascades": ({"steps": [READ, REPLACE]}, "load", {"table_rules": ("cascade", "check")}),
    "partial_replacements": (
        {
            "trigger": WATCH,
            "steps": [GET | {"output": {"into": "a"}}, REPLACE | {"table_rules": "check"}],
        },
        "load",
        {"if_incomplete": ("replace", "fail")},
    ),
    "scheduled_writes": (
        {"steps": [{"id": "later", "type": "wait", "until": "at"}, KEEP]},
        "later",
        {"overlap": ("replace", "allow")},
    ),
    "ordered_gets": (
        {"steps": [READ, GET | {"query": {"n": "${n}"}}]},
        "get",
        {"effect": ("idempotent", "pure")},
    ),
}


def repository(process):
    settings = {name: own for name, (_, own) in CONNECTIONS.items()}
    files = {
        "processes/p.yaml": {"molecule": 2, "process": "p"} | process,
        "environments/e.yaml": {"environment": "e", "connections": settings},
    }
    for name, (connector, _) in CONNECTIONS.items():
        files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
    return {path: json.dumps(content, indent=1).encode() for path, content in files.items()}


def changed(process):
    built = package.build(repository(process), "e", REGISTRY)
    assert not built.findings
    return [(one.change, one.step) for one in built.versions[0].changed_steps]


def test_an_approval_that_lets_later_runs_pass_gets_no_note():
    ask, pay = ASK | {"ask_once_per": {"invoice": "id"}}, PAY | {"once_per": {"payment": "id"}}
    assert changed({"steps": [READ, ask, pay, KEEP]}) == []
    assert changed({"steps": [READ, ask, PAY, KEEP]}) == [("turns", "ask")]
    pause = {"id": "pause", "type": "wait", "for": "1h"}
    assert changed({"steps": [READ, ask, pause, pay, KEEP]}) == [("turns", "pause")]


@pytest.mark.parametrize("change", CHANGES)
def test_either_setting_ends_the_note(change):
    process, step, choices = CASES[change]
    assert changed(process) == [(change, step)]
    accepted = changed(process | {"accept_warnings": ["changed_behavior"]})
    assert accepted == ([(change, step)] if change == "cascades" else [])
    for name, value in ((name, one) for name, values in choices.items() for one in values):
        if name in ("overlap", "dedup_window"):
            chosen = {"options": process.get("options", {}) | {name: value}}
        else:
            steps = [x | {name: value} if x["id"] == step else x for x in process["steps"]]
            chosen = {"steps": steps}
        assert changed(process | chosen) == [], (name, value)


@pytest.mark.parametrize(
    "process",
    [
        {"steps": [READ, KEEP]},
        {"steps": [READ, GET, KEEP]},
        {"steps": [PAGES, KEEP]},
        {"steps": [GET | {"query": {"n": "${n}"}}]},
        {"steps": [READ, MARK, ASK, PAY]},
        {"steps": [ASK, PAY]},
        {"steps": [CALL | {"connection": "db"}]},
        {"trigger": LISTENER, "steps": [KEEP]},
    ],
)
def test_an_ordinary_process_gets_no_note(process):
    assert changed(process) == []


@pytest.mark.parametrize(("release", "rules"), [("0.6.0", "cascade"), ("0.7.0", None), ("", None)])
def test_an_upgrade_writes_the_cascade_and_lists_the_choices(tmp_path, capsys, release, rules):
    for path, content in repository({"steps": [CALL, READ, REPLACE]}).items():
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_bytes(content)
    command.upgrade(tmp_path, written_for=release)
    read = package.read(command.repository_files.read(tmp_path), REGISTRY)
    assert read.definitions["p"].steps[2].config.optional_text("table_rules") == rules
    printed = capsys.readouterr().out
    assert ("p (step call): since 0.7.0" in printed) == (release == "0.6.0")
    assert "(step load)" not in printed
