"""The forms in which bulk APIs report the outcome of each item."""

import pytest

from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from tests.fakes.scripted_http import run, serving

ITEMS = [{"id": 1}, {"id": 2}]
IN_ORDER = {"item_results": "results", "item_error_if": "error"}
BY_KEY = IN_ORDER | {"item_key": "id"}
ERRORS = {"item_errors": "errors", "result_index": "at"}
NO = {"error": "closed"}


async def post(fields, body, status=200):
    async with serving() as server:
        server.respond(body, status)
        return await run(await server.connect(), "http.request", ITEMS, method="POST", **fields)


@pytest.mark.parametrize(
    ("fields", "body", "status"),
    [
        (IN_ORDER, {"results": [{}, NO]}, 207),
        (BY_KEY, {"results": [{"id": "2", **NO}, {"id": 1}]}, 200),
        (BY_KEY | {"result_key": "ref"}, {"results": [{"ref": 2, **NO}, {"ref": 1}]}, 200),
        (ERRORS | {"accept_status": [422]}, {"errors": [{"at": 1, **NO}] * 2}, 422),
    ],
)
async def test_results_find_their_items(fields, body, status):
    reply = await post(fields, body, status)
    (refused,) = reply.failed_records
    assert (refused.value, [one["item"] for one in reply.values[0]]) == (ITEMS[1:], ITEMS[:1])
    assert "closed" in refused.message


@pytest.mark.parametrize(("listed", "body"), [("errors", {"errors": []}), ("$list(errors)", {})])
async def test_an_empty_list_of_errors_accepts_all_items(listed, body):
    assert (await post(ERRORS | {"item_errors": listed}, body)).receipt.accepted == 2


@pytest.mark.parametrize(
    ("fields", "body"),
    [
        (IN_ORDER, {"results": [NO]}),
        (BY_KEY, {"results": [{"id": 1}, {"id": 1}]}),
        (BY_KEY, {"results": [{"id": 1}, {"id": 3}]}),
        (ERRORS, {"errors": [{"at": 2}]}),
        (ERRORS, {"failures": [{"at": 1}]}),
        (ERRORS | {"item_errors": "$list(errors)"}, b"<html>"),
    ],
)
async def test_results_that_do_not_match_leave_the_outcome_unknown(fields, body):
    with pytest.raises(StepError) as caught:
        await post(fields, body)
    assert caught.value.error_class is ErrorClass.TRANSIENT_UNKNOWN


async def test_a_refusal_of_the_whole_list_is_no_empty_list_of_errors():
    with pytest.raises(StepError, match="may have been written"):
        await post(ERRORS | {"item_errors": "$list(errors)"}, {"success": False})


async def test_a_207_that_the_process_checks_does_not_warn():
    assert "warning" not in (await post({"accept_status": [207]}, {}, 207)).detail


@pytest.mark.parametrize(
    ("condition", "body", "status", "code"),
    [
        ("errors", {"errors": True, "items": [{"index": {}}, {"index": NO}]}, 200, "partly"),
        ("failed > 0", {"failed": 1}, 207, "partly"),
        ("results.error", {"results": [NO, NO]}, 200, "whole"),
        ("errors", {"errors": [{"line": 1}, {"line": 2}]}, 200, "whole"),
        ("ok = false", {"ok": False, "lines": ITEMS}, 200, "whole"),
    ],
)
async def test_evidence_of_a_partial_refusal_outweighs_atomic(condition, body, status, code):
    with pytest.raises(StepError) as caught:
        await post({"error_if": condition, "atomic": True}, body, status)
    assert caught.value.error_code == {"partly": "partly_refused", "whole": "error_in_body"}[code]
