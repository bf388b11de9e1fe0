"""The output of `molecule trace`."""

import json

import pytest

PLACE = {"process": "load", "execution": "e1", "at_ms": 1}
LETTER = {"id": "7.1", "state": "open", "redriven_as": "", "error": "no such day"}
REJECTION = {"kind": "rejected", "step": "keep", "system": "db/orders", "name": "", "count": 1}
JOURNEY = {
    **PLACE,
    "site": "lab",
    "environment": "prod",
    "outcome": "rejected",
    "notes": [],
    "origin": {**PLACE, "step": "read", "system": "files", "name": "a.csv", "row": 12, "line": 0},
    "events": [{**PLACE, **REJECTION, "error_code": "bad_day", "dead_letters": [LETTER]}],
}
NOTHING = {"items": [], "truncated": False, "tracked_keys": ["order"], "sites_not_searched": []}


def test_a_journey_names_its_row_its_dead_letter_and_the_missing_sites(shell, service):
    missing = [{"site": "plant", "reason": "offline"}]
    service.resources["records"] = NOTHING | {"items": [JOURNEY], "sites_not_searched": missing}
    result = shell.run("trace", "order=4711")
    assert result.stdout.startswith("order=4711: rejected (load in prod at lab, execution e1)")
    assert "files, a.csv, row 12" in result.stdout
    assert "molecule deadletter show 7.1 --site lab" in result.stdout
    assert (result.code, result.stderr) == (0, "site plant was not searched: offline\n")
    assert json.loads(shell.run("trace", "order=4711", "-o", "json").stdout)["items"] == [JOURNEY]


@pytest.mark.parametrize(
    ("key", "code", "text"),
    [
        ("order=1", 1, "no record with order=1 was found"),
        ("odrer=1", 1, "use one of the tracked keys (order)"),
        ("4711", 2, "is not in the form NAME=VALUE"),
    ],
)
def test_a_search_without_a_result_explains_why(shell, service, key, code, text):
    service.resources["records"] = NOTHING
    result = shell.run("trace", key)
    assert (result.code, result.stdout) == (code, "")
    assert text in result.stderr
