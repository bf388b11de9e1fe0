"""`molecule erase --wait` succeeds only if the person's bytes have left the disks."""

import json
from types import SimpleNamespace

import pytest

from molecule.cli.access import erase


@pytest.mark.parametrize(
    ("kind", "pinned", "code"), [("pinned_uploads", 1, 1), ("pinned_uploads", 0, 0), ("logs", 1, 0)]
)
def test_only_pinned_uploads_with_the_person_fail_the_wait(shell, monkeypatch, kind, pinned, code):
    report = {"environment": "prod", "complete": True, "not_searched": [{"kind": kind}]}
    status = {"voters": [{"pinned_documents": pinned}]}
    monkeypatch.setattr(erase, "_request", lambda *_: [report])
    monkeypatch.setattr(erase, "wait_for_scrub", lambda _: status)
    person = ("--track", "order=4711", "--environment", "prod")
    result = shell.run("erase", *person, "--yes", "--wait", "-o", "json")
    assert result.code == code
    assert json.loads(result.stdout)["items"][0]["complete"] == (not code)


@pytest.mark.parametrize(("plan", "erased"), [(False, [2, 1, 0]), (True, [0])])
def test_a_request_is_repeated_until_its_search_is_done(plan, erased):
    reports = ({"plan": plan, "summary": "", "searching": n > 0, "erased": [n]} for n in (2, 1, 0))
    cluster = SimpleNamespace(request=lambda _: SimpleNamespace(value=next(reports)))
    assert erase._until_searched(cluster, "prod", {})["erased"] == erased
