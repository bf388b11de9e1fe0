"""Lint gives the answer of a strict environment, and honours `accept_warnings`."""

import re
from pathlib import Path

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from molecule.definition.syntax.warning_codes import WarningCode

ACCEPT = "accept_warnings: [dropped_duplicate]"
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
        type: dedup
        key: id
        window: 1h
  - id: second
    type: dedup
    key: name
    window: 1h
    #second
"""
ENVIRONMENTS = {
    "environments/dev.yaml": "environment: dev\n",
    "environments/prod.yaml": "environment: prod\nstrict: true\n",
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
    assert [each.code for each in lenient.warnings] == ["dropped_duplicate"] * len(refused)


def test_another_code_accepts_nothing_and_a_wrong_one_is_an_error():
    assert len(check(JOB.replace("#top", "accept_warnings: grown_file")).faults) == 2
    (error,) = check(JOB.replace("#first", "accept_warnings: [droped_duplicate]")).faults
    assert (error.what, error.hint) == (
        "unknown warning code droped_duplicate",
        "did you mean dropped_duplicate?",
    )


def test_a_called_process_is_refused_only_as_part_of_a_caller():
    part = JOB.replace("process: job", "process: part\ntrigger: {type: called}")
    job = "molecule: 2\nprocess: job\nsteps: [{id: run, type: call, process: part}]\n"
    assert refused_steps(check(job, part=part)) == ["first", "second"]
    assert not check(job, part=part.replace("#top", ACCEPT)).faults
    assert not check(JOB.replace("#top", ACCEPT), part=part).faults


def test_the_limit_on_findings_hides_no_refusal():
    assert refused_steps(check(JOB, limits=Limits(findings_max=1))) == ["first", "second"]


def test_the_manual_lists_every_code():
    page = Path(__file__).parents[4] / "docs/reference/strict-environments.md"
    rows = page.read_text().partition("## Warning codes")[2]
    assert sorted(re.findall(r"^\| `(\w+)` \|", rows, re.MULTILINE)) == sorted(WarningCode)
