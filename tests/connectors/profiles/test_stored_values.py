"""A write of a profile fails if the application has ignored or changed a value."""

import pytest

from molecule.component.config import Config
from molecule.component.imported_api import Declared
from molecule.connector_base.http.stored_values import StoredValues
from tests.connectors.profiles import desk
from tests.connectors.profiles.desk import DESK, ERP

DECLARED = Declared(
    Config({}), {"number": {"read_only": True}}, read_as={"owner_id": "owner.id", "secret": False}
)
READS_BACK = DESK.replace("    delete: true\n", "    delete: true\n    read_back: true\n")
UPDATE = "type: app.tickets.update, record_id: 7, values: {subject: New}"


@pytest.mark.parametrize(
    ("sent", "shown"),
    [
        ({"a": " x ", "mail": "A@b.c", "n": "1.50"}, {"a": "x", "mail": "a@b.c", "n": 1.5}),
        ({"password": "x", "secret": "x", "number": 2}, {"secret": "hash", "number": 2}),
        ({"title": "x", "party": 3}, {"title": {"rendered": "y"}, "party": [3, "Nord"]}),
        ({"code": "Ab-1x"}, {"code": "ab-1x"}),
        ({"owner_id": 3}, {"owner": {"id": 3}}),
        ({"owner_id": "me"}, {"owner": {"id": 3}}),
        ({"owner_id": None}, {}),
        ({"due": "2026-03-01"}, {"due": "/Date(1772323200000+0000)/"}),
        ({"lines": [{"id": 1, "note": "x"}]}, {"lines": [{"id": 2}, {"id": 1}]}),
    ],
)
def test_no_failure_without_evidence(sent, shown):
    assert StoredValues(DECLARED, is_create=False).problem(sent, shown) == ""


@pytest.mark.parametrize(
    ("sent", "shown", "name"),
    [
        ({"a": "Long text", "b": 1}, {"a": "Long", "b": 1}, "a"),
        ({"a": "x"}, {"a": None}, "a"),
        ({"a": True}, {"a": False}, "a"),
        ({"a": None}, {"a": "x"}, "a"),
        ({"a": {"city": "Oslo"}}, {"a": {"city": "Bergen"}}, "a.city"),
        ({"owner_id": 3}, {"owner": {"id": 4}}, "owner_id"),
        ({"owner_id": 3}, {}, "owner_id"),
        ({"owner_id": None}, {"owner": {"id": 4}}, "owner_id"),
        ({"tags": ["a", "b"]}, {"tags": ["a"]}, "tags"),
        ({"lines": [{"id": 1, "value": "x"}]}, {"lines": [{"id": 1, "value": ""}]}, "lines"),
    ],
)
def test_the_error_names_the_field(sent, shown, name):
    assert f"changed `{name}`;" in StoredValues(DECLARED, is_create=False).problem(sent, shown)


async def error_of(step, *responses, profile=DESK):
    """Return the error of the execution, after checking that it has used each response."""
    async with desk.serving(*responses) as server:
        outcome = await desk.load(server, step, profile=profile).outcome()
    assert (outcome.state, server.responses) == ("FAILED" if outcome.error else "COMPLETED", [])
    return outcome.error


async def test_a_response_is_compared():
    stored = {"ticket": {"id": 7, "subject": "Old"}}
    assert (
        "record 7 was updated, but the application has ignored or changed `subject`"
        in await error_of(UPDATE, stored)
    )
    assert not await error_of(f"{UPDATE}, check_values: false", stored)


async def test_an_odata_response_is_compared():
    step = "type: app.items.create, values: {Name: Lamp shade}"
    assert "`Name`" in await error_of(step, (201, {"id": 1, "Name": "Lamp"}), profile=ERP)


async def test_a_record_is_read_back_after_an_empty_response():
    stored = {"ticket": {"id": 7, "subject": "Old"}}
    assert "`subject`" in await error_of(UPDATE, {}, stored, profile=READS_BACK)
    assert not await error_of(UPDATE, {}, (403, {}), profile=READS_BACK)


ODATA = ERP.replace("Name: string", "Name: string, number: {type: integer, read_only: true}")


@pytest.mark.parametrize(
    ("profile", "record"), [(DESK, "tickets"), (ODATA, "items")], ids=["http", "odata"]
)
@pytest.mark.parametrize(
    ("before", "after", "fails"),
    [(1, 1, True), (1, None, True), (None, 1, True), (5, 6, False), (5, None, False)],
)
async def test_a_read_only_value_must_be_unchanged(profile, record, before, after, fails):
    def response(number, otherwise):
        shown = {"id": 7, "number": number}
        return otherwise if number is None else {"ticket": shown} if profile == DESK else shown

    key = 7 if profile == DESK else "00000000-0000-0000-0000-000000000007"
    step = f"""type: app.{record}.update, record_id: {key}, values: '${{{{"number": 5}}}}'"""
    responses = response(before, (403, {})), response(after, (204, None))
    assert ("`number` is read-only" in await error_of(step, *responses, profile=profile)) is fails


async def test_a_new_record_cannot_take_a_read_only_value():
    values = '${{"id": 1, "number": 5, "subject": "A"}}'
    step = f"type: app.tickets.create, values: '{values}', effect: once"
    assert "changed `number`;" in await error_of(step, {"ticket": {"id": 7, "number": 6}})
