"""Lint warns about an undeclared field that resembles a declared one."""

import pytest

from tests.connectors.profiles.desk import DESK, build

FIELDS = ("due_date: date", "StartDate: date", "owner.email: string")
PROFILE = DESK.replace("urgent: boolean", "\n      ".join(FIELDS))
CREATE = "id: add, type: app.tickets.create, connection: app"


def hints(steps, profile=PROFILE):
    built = build(f"steps: [{steps}]", profile)
    assert not built.findings
    return [one.hint.partition("?")[0] for one in built.warnings if "did you mean" in one.hint]


@pytest.mark.parametrize(
    ("values", "meant"),
    [
        ("due: '2027-05-05'", "due_date"),
        ("due: '${day}'", "due_date"),
        ("due_dtae: '${day}'", "due_date"),
        ("start: '${day}'", "StartDate"),
        ("owner: {emial: x}", "email"),
        ("due: x, due_date: '${day}'", ""),
        ("subject2: x, du: x, watchers: []", ""),
    ],
)
def test_the_keys_of_values(values, meant):
    expected = [f"did you mean {meant}"] if meant else []
    assert hints(f"{{{CREATE}, values: {{subject: x, {values}}}}}") == expected


def test_the_fields_of_a_preceding_map():
    steps = f"{{id: row, type: map, to: {{subject: title, due: day}}}}, {{{CREATE}}}"
    assert hints(steps) == ["did you mean due_date"]


def test_declaring_the_field_ends_the_warning():
    profile = PROFILE + "overrides: {records: {tickets: {fields: {due: string}}}}\n"
    assert hints(f"{{{CREATE}, values: {{subject: x, due: x}}}}", profile) == []
