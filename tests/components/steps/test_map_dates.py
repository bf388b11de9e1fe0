"""A conversion reads a date or a number rightly, or the deployment or the document fails."""

import json

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from tests.fakes.loads import Load

SLASHES = '$toMillis(d, "[D01]/[M01]/[Y0001]")'
SHORT = '$toMillis(d, "[D01]/[M01]/[Y01]")'


def steps(source):
    return "steps: " + json.dumps(
        [{"id": "convert", "type": "map", "to": {"ms": source, "n": "1"}}]
    )


@pytest.mark.parametrize("batches", [True, False])
@pytest.mark.parametrize(("text", "ms"), [("02/01/1970", 86_400_000), ("", None)])
async def test_a_date_that_fits_is_read(text, ms, batches):
    load = Load(steps(SLASHES), {}, *[{"d": text}] * 300, batches=batches)
    assert [one.get("ms") for one in (await load.outcome()).values] == [ms] * 300
    assert "warning" not in load.warnings


def findings(steps, *, function="1", is_stored=False):
    files = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\ntrigger: {{type: manual}}\n{steps}",
        "functions/read.jsonata": f"function($d) {{ $d.({function}) }}",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    read = package.read(encoded, discover(extensions=False), Limits(), is_stored=is_stored)
    return [str(one) for one in read.findings]


@pytest.mark.parametrize(
    ("text", "function"),
    [
        (steps(SHORT), "1"),
        (steps("$read($)"), SHORT),
        ("steps: " + json.dumps([{"id": "l", "type": "log", "message": f"at ${{{SHORT}}}"}]), "1"),
    ],
)
def test_a_year_without_its_century_is_refused_unless_the_version_is_stored(text, function):
    (finding,) = findings(text, function=function)
    assert "first_year" in finding
    assert findings(text, function=function, is_stored=True) == []
    assert findings(text.replace("[Y01]", "[Y0001]"), function=SLASHES) == []


@pytest.mark.parametrize(
    ("replaced", "right", "wrong"),
    [
        (r'$replace($replace(n, /\.(\d{3})\b/, "$1"), ",", ".")', "1.234,5", "0.125"),
        (r'$replace(n, /,(\d{3})\b/, "$1")', "1,234.5", "0,125"),
    ],
)
async def test_a_number_that_only_loses_its_separators_is_refused(replaced, right, wrong):
    text = steps(f"$number({replaced})")
    (finding,) = findings(text)
    assert findings(text, is_stored=True) == []

    advised = steps(f"$number({finding[finding.index('$parse_decimal') : -1]})")
    assert (await Load(advised, {}, {"n": right}).outcome()).values[0]["ms"] == 1234.5
    assert "in the format" in str((await Load(advised, {}, {"n": wrong}).outcome()).error)


def test_a_stored_version_that_accepts_the_removed_warning_opens():
    text = f"accept_warnings: [misread_date]\n{steps(SLASHES)}"
    assert findings(text, is_stored=True) == []
    (finding,) = findings(text)
    assert "delete the code" in finding


async def test_a_repository_keeps_its_own_function_of_a_newer_name():
    files = {"functions/add_days.jsonata": "function($d, $n) { $d & '+' & $n }"}
    load = Load(steps("$add_days(d, 1)"), {}, *[{"d": "2026-01-01"}] * 300, files=files)
    assert {one["ms"] for one in (await load.outcome()).values} == {"2026-01-01+1"}
