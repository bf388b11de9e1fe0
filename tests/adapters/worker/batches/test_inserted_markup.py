"""A template inserts the markup that a step has written, and fails on markup of another origin."""

import json

import pytest

from molecule.definition import package
from molecule.migrations import process_packages
from tests.fakes.loads import Load

NAME = {"name": "R&D <b>"}
ROW = {"type": "message", "value": "<n>${name}</n>"}
ESCAPE = 'function($t) { $replace($replace($t, "&", "&amp;"), "<", "&lt;") }'


async def wrapped(placeholder, *steps, value=NAME, count=1):
    """Return the distinct bodies with this placeholder after these steps, or the error."""
    body = {
        "type": "message",
        "media_type": "text/xml",
        "value": f"<Body>${{{placeholder}}}</Body>",
    }
    listed = [{"id": f"s{at}", **one} for at, one in enumerate((*steps, body))]
    files = {"functions/xml.jsonata": ESCAPE}
    outcome = await Load(
        f"steps: {json.dumps(listed)}", {}, *[value] * count, files=files
    ).outcome()
    errors = (error for *_, error in outcome.dead_letters)
    return "".join(set(outcome.values)) or f"{outcome.error} {' '.join(errors)}"


@pytest.fixture
def stored_by_0_8(monkeypatch):
    def open_marked(content, *rest, open_package=package.open_package):
        return open_package(process_packages.with_marks_of_age(content, 5, {12: 1, 13: 9}), *rest)

    monkeypatch.setattr(package, "open_package", open_marked)


@pytest.mark.parametrize("count", [1, 3])
@pytest.mark.parametrize(("placeholder", "output"), [("$", "replace"), ("row", {"into": "row"})])
async def test_the_markup_of_a_message_is_inserted(placeholder, output, count):
    row = {**ROW, "media_type": "text/xml", "output": output}
    row["value"] = '<?xml version="1.0"?>' + row["value"]
    assert await wrapped(placeholder, row, count=count) == "<Body><n>R&amp;D &lt;b></n></Body>"


@pytest.mark.parametrize("placeholder", ["false ? row : name", "[row, name][1]", "absent ?? name"])
async def test_text_that_is_chosen_instead_of_markup_is_escaped(placeholder):
    row = {**ROW, "media_type": "text/xml", "output": {"into": "row"}}
    chosen = {"type": "map", "to": {"text": placeholder}}
    expected = "<Body>R&amp;D &lt;b></Body>"
    assert await wrapped(placeholder, row) == await wrapped("text", row, chosen) == expected


@pytest.mark.parametrize(
    ("placeholder", "step"),
    [
        ("$", {**ROW, "media_type": "text/plain"}),
        ("row", {"type": "map", "to": {"row": '"<n>" & $escape_html(name) & "</n>"'}}),
        ("row", {"type": "map", "to": {"row": "$xml(name)"}}),
    ],
)
async def test_markup_that_the_process_has_built_as_text_needs_raw(placeholder, step):
    assert f"write ${{$raw({placeholder})}}" in await wrapped(placeholder, step)


@pytest.mark.usefixtures("stored_by_0_8")
@pytest.mark.parametrize(
    ("placeholder", "name", "expected"),
    [
        ("name", "R&D <5 <a@example.com>", "<Body>R&amp;D &lt;5 &lt;a@example.com></Body>"),
        ("$xml(name)", "R&D <b>", "<Body>R&amp;D &lt;b></Body>"),
        ("name", "a<br/>b", "write ${$raw(name)}"),
        ("name", "R&amp;D", "write ${$raw(name)}"),
    ],
)
async def test_a_stored_version_fails_on_any_value_that_may_be_markup(placeholder, name, expected):
    assert expected in await wrapped(placeholder, value={"name": name})
