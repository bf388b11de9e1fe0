"""Lint gives the answer of a strict environment, and honours `accept_warnings`."""

import re
from pathlib import Path

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.syntax.warning_codes import WarningCode

ACCEPT = "accept_warnings: [shared_table]"
JOB = """\
molecule: 2
process: job
owner: ops
#top
steps:
  - id: block
    type: foreach
    #block
    steps:
      - id: first
        #first
        type: sql.upsert
        connection: db
        table: t
        match: id
  - id: second
    type: sql.upsert
    connection: db
    table: t
    match: id
    #second
"""
DATABASE = "connections: {db: {url: 'sqlite:////srv/a.db'}}\n"
ENVIRONMENTS = {
    "environments/dev.yaml": f"environment: dev\n{DATABASE}",
    "environments/prod.yaml": f"environment: prod\nstrict: true\n{DATABASE}",
    "connections/db.yaml": "{connection: db, connector: sql}",
    "processes/rival.yaml": JOB.replace("job", "rival").replace("#top", ACCEPT),
}


def check(job, environment="", limits=None, **others):
    files = ENVIRONMENTS | {f"processes/{k}.yaml": v for k, v in {"job": job, **others}.items()}
    encoded = {path: text.encode() for path, text in files.items()}
    return lint(encoded, discover(), limits or Limits(), environment)


def refused_steps(result):
    return [re.search(r"to step (\w+)$", each.hint)[1] for each in result.faults]


@pytest.mark.parametrize(
    ("place", "refused"),
    [
        ("#nowhere", ["first", "second"]),
        ("#first", ["second"]),
        ("#block", ["second"]),
        ("#second", ["first"]),
        ("#top", []),
    ],
)
def test_an_acceptance_covers_only_what_it_encloses(place, refused):
    job = JOB.replace(place, ACCEPT)
    assert refused_steps(check(job)) == refused_steps(check(job, "prod")) == refused
    lenient = check(job, "dev")
    assert not lenient.faults
    assert [each.code for each in lenient.suggestions if each.code] == ["shared_table"] * len(
        refused
    )


def test_another_code_accepts_nothing_and_a_wrong_one_is_an_error():
    assert len(check(JOB.replace("#top", "accept_warnings: stale_record")).faults) == 2
    (error,) = check(JOB.replace("#first", "accept_warnings: [shard_table]")).faults
    assert (error.what, error.hint) == (
        "unknown warning code shard_table",
        "did you mean shared_table?",
    )


@pytest.mark.parametrize(
    ("caller", "part", "count"),
    [("", "", 1), ("#top", "", 0), ("#call", "", 0), ("", "#top", 0), ("", "#step", 0)],
)
def test_a_called_step_or_its_caller_answers_a_refusal(caller, part, count):
    def answered(text, place):
        return text.replace(place, "accept_warnings: [missing_once_per]") if place else text

    job = (
        "molecule: 2\nprocess: job\n#top\ntrigger: {type: schedule, every: 1h}\nsteps:\n"
        "- {id: read, type: sql.query, connection: db, statement: SELECT * FROM t}\n"
        "- id: run\n  type: call\n  process: part\n  #call\n"
    )
    called = (
        "molecule: 2\nprocess: part\n#top\ntrigger: {type: called}\nsteps:\n"
        "- id: add\n  type: sql.insert\n  connection: db\n  table: copies\n  #step\n"
    )
    faults = check(answered(job, caller), "dev", part=answered(called, part)).faults
    assert [(one.file, one.code) for one in faults] == [
        ("processes/part.yaml", "missing_once_per")
    ] * count


def test_the_manual_lists_every_code():
    page = Path(__file__).parents[4] / "docs/reference/strict-environments.md"
    rows = page.read_text().partition("## Codes")[2]
    assert sorted(re.findall(r"^\| `(\w+)` \|", rows, re.MULTILINE)) == sorted(WarningCode)
