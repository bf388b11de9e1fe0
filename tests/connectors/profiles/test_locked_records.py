"""A record that `locked_by` would lock is written in two requests."""

import pytest

from molecule.component.sync.sides import PartlyWritten, SyncRecord, SyncWrite
from molecule.model.sync.links import WriteKind
from tests.connectors.profiles.desk import DESK, load, run, serving
from tests.connectors.profiles.test_profile_sides import build, requests_of

PROFILE = DESK.replace("    delete: true\n", "    delete: true\n    locked_by: {open: false}\n")
CREATE = "type: app.tickets.create, output: replace"
CLOSED = {"subject": "A", "open": False}


def ticket(**values):
    return {"ticket": {"id": 7, "subject": "A", "open": True, **values}}


def bodies(requests):
    return [(method, body["ticket"]) for method, _, body in requests]


async def test_a_step_locks_a_new_record_with_a_second_request():
    outcome, sent = await run(
        CREATE, ticket(), ticket(open=False), document=CLOSED, profile=PROFILE
    )
    assert bodies(sent) == [("POST", {"subject": "A"}), ("PATCH", {"open": False})]
    (_, first_key), (path, second_key) = (one[1].split("?") for one in sent)
    assert path == "/tickets/7"
    assert first_key != second_key
    assert outcome.values[0]["open"] is False


async def test_an_unlocked_record_takes_one_request():
    values = {"subject": "A", "open": True}
    _, sent = await run(CREATE, ticket(), document=values, profile=PROFILE)
    assert bodies(sent) == [("POST", values)]


@pytest.mark.parametrize("status", [400, 500, 503])
async def test_a_step_fails_without_a_second_create_if_the_lock_fails(status):
    outcome, sent = await run(CREATE, ticket(), (status, {}), document=CLOSED, profile=PROFILE)
    assert outcome.state == "FAILED"
    assert "record 7 was created, but then setting `open` failed" in outcome.error
    assert [method for method, *_ in sent] == ["POST", "PATCH"]


@pytest.mark.parametrize(
    ("found", "state"),
    [({"open": False}, "COMPLETED"), ({"open": True}, "IN_DOUBT"), ({}, "IN_DOUBT")],
)
async def test_verify_confirms_an_interrupted_create_only_if_the_record_is_locked(found, state):
    step = (
        "type: app.tickets.create, effect: once, verify: {done_if: count > 0, steps: "
        "[{id: check, type: app.tickets.find, connection: app, value: A}]}"
    )
    profile = PROFILE.replace("    idempotency_key: {query: request, format: uuid}\n", "")
    async with serving((500, {}), {"tickets": [{"id": 7, "subject": "A", **found}]}) as server:
        outcome = await load(server, step, CLOSED, profile).outcome()
    assert [method for method, *_ in server.requests] == ["POST", "GET"]
    assert outcome.state == state
    assert ("set `open` to false" in outcome.error) is (state == "IN_DOUBT")


async def side_write(write, *responses):
    results = []

    async def action(side):
        results.extend(await side.write([write]))

    built = build("{record: app.tickets}", profile=PROFILE)
    return bodies(await requests_of(built, action, *responses)), results[0]


async def test_a_side_reports_the_id_of_a_record_that_it_could_not_lock():
    _, result = await side_write(SyncWrite(WriteKind.CREATE, CLOSED), ticket(), (400, {}))
    assert isinstance(result, PartlyWritten)
    assert result.id == 7


@pytest.mark.parametrize(
    ("is_open", "values", "expected"),
    [
        (False, {"subject": "B", "open": True}, [{"open": True}, {"subject": "B"}]),
        (False, {"open": True}, [{"open": True}]),
        (False, {"subject": "B"}, [{"subject": "B"}]),
        (True, {"subject": "B", "open": False}, [{"subject": "B", "open": False}]),
    ],
)
async def test_a_side_unlocks_a_record_before_it_changes_other_fields(is_open, values, expected):
    write = SyncWrite(WriteKind.UPDATE, values, SyncRecord(7, ticket(open=is_open)["ticket"]))
    sent, _ = await side_write(write, ticket(), ticket())
    assert [body for _, body in sent] == expected
