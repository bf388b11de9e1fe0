"""HTTP steps in the engine: pages and error responses, with a crash at every point."""

import json

import pytest

from tests.unit.rehearsal.case_runner import problems

PAGINATE = "- {id: all, type: http.paginate, connection: desk, by: page%s}\n"
REFUSAL = {
    "status": 422,
    "headers": {"X-Request-Id": "r7", "Set-Cookie": "session=1"},
    # These keys also have a meaning in the checkpoint format.
    "body": {"request": "a", "file": {"digest": "d", "size": 1}, "reason": "no stock"},
}
ASK = "{id: ask, type: http.request, connection: desk%s}"
PER_DOCUMENT = ", query: {of: '${id ?? 0}'}"
SAVE = "{id: save, type: http.request, connection: desk, method: PUT}"
WHY = (
    "{id: why, type: map, to: {status: $error.status, headers: $error.headers, body: $error.body}}"
)


def case(answers, documents, inputs=1):
    expect = json.dumps({"documents": documents})
    return f"input: {[{}] * inputs}\nanswers: {json.dumps(answers)}\nexpect: {expect}\n"


def page(*numbers):
    return {"status": 200, "body": [{"n": n} for n in numbers]}


def test_24_pages_finish_although_every_11th_request_is_throttled():
    responses = [*(page(n) for n in range(24)), page()]
    for index in (10, 21):
        responses.insert(index, {"status": 429, "headers": {"Retry-After": "120"}})
    documents = [{"n": n} for n in range(24)]
    # Each page has its own retry budget.
    steps = PAGINATE % ", retry: {max: 1}"
    assert problems(steps, case({"all": responses}, documents), everywhere=True) == []


@pytest.mark.parametrize("effect", ["pure", "idempotent", "once"])
def test_each_input_document_gets_its_own_pages(effect):
    responses = [page(1, 2), page(3), page(), page(4), page()]
    documents = [{"n": n} for n in (1, 2, 3, 4)]
    steps = PAGINATE % f"{PER_DOCUMENT}, effect: {effect}"
    assert (
        problems(steps, case({"all": responses}, documents, 2), everywhere=effect != "once") == []
    )


def test_a_failed_list_outputs_none_of_its_pages():
    responses = [page(1), {"status": 404}, page(2), page()]
    steps = PAGINATE % f"{PER_DOCUMENT}, on_error: drop"
    assert problems(steps, case({"all": responses}, [{"n": 2}], 2), everywhere=True) == []


def caught(steps, catch, each="false"):
    return f"type: try, each: {each}, body: [{steps}], catch: [{{steps: [{catch}]}}]"


WAIT = "{id: pause, type: wait, for: 1h}"
RAISED_AGAIN = f"{{id: inner, {caught(ASK % '', '{id: again, type: raise}')}}}"


@pytest.mark.parametrize(
    "steps",
    [
        f"- {ASK % ', on_error: continue'}\n- {WAIT}\n- {WHY}",
        f"- {{id: t, {caught(ASK % '', f'{WAIT}, {SAVE}, {WHY}')}}}",
        f"- {{id: t, {caught(ASK % '', f'{WAIT}, {WHY}', each='true')}}}",
        f"- {{id: t, {caught(RAISED_AGAIN, f'{WAIT}, {WHY}')}}}",
    ],
    ids=["continue", "catch", "each", "raised again"],
)
def test_the_error_response_is_in_error_after_checkpoints(steps):
    headers = {"x-request-id": "r7", "content-type": "application/json"}
    expected = [{"status": 422, "headers": headers, "body": REFUSAL["body"]}] * 2
    answers = {"ask": REFUSAL} | ({"save": {"status": 204}} if SAVE in steps else {})
    assert problems(steps, case(answers, expected, 2), everywhere=True) == []


def test_an_accepted_status_is_a_result():
    steps = "- " + ASK % ", accept_status: [404], response: full"
    response = {"status": 404, "headers": {"content-type": "text/plain"}, "body": "unknown"}
    assert problems(steps, case({"ask": response}, [response]), everywhere=True) == []
