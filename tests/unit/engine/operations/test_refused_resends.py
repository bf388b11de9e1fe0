"""A refused resend does not prove that the first request has failed."""

from dataclasses import replace

import pytest

from molecule.engine.protocol import failures
from molecule.model.effect import ErrorClass
from tests.fakes.executions import NOW_MS, Execution, a_process, documents

LOST = (ErrorClass.TRANSIENT_UNKNOWN, True)
UNANSWERED = (ErrorClass.TRANSIENT_UNKNOWN, False)
REFUSED = (ErrorClass.PERMANENT, False)
DOWN = (ErrorClass.TRANSIENT_DEFINITE, False)
BAD_VALUE = (ErrorClass.DATA, False)
KEYED = "type: target.tell, effect_key: '\"own/put/\" & n', target_honours_key: true"
NATURAL = "type: target.put"
VERIFIED = (
    "type: target.tell, verify: {steps: [{id: ask, type: target.ask, of: put}], "
    "done_if: count > 0, not_done_if: count = 0}"
)


@pytest.fixture
def in_use(monkeypatch):
    """Make each permanent error of the fake target a 409 with a vendor's code."""

    convert = failures.from_error

    def from_error(error):
        failure = convert(error)
        if failure.error_class is not ErrorClass.PERMANENT:
            return failure
        response = failures.encode_response({"status": 409})
        return replace(failure, code="idempotency_key_in_use", response=response)

    monkeypatch.setattr(failures, "from_error", from_error)


def start(step, planned, *, is_lost=False):
    execution = Execution(a_process(f"steps: [{{id: put, {step}}}]"), documents({"n": 1}))
    execution.target.failures["put"], execution.is_lost = list(planned), is_lost
    return execution


@pytest.mark.parametrize(
    ("step", "planned", "error_class"),
    [
        (KEYED, [REFUSED], ErrorClass.PERMANENT),
        (KEYED, [DOWN, REFUSED], ErrorClass.PERMANENT),
        (KEYED, [LOST, REFUSED], ErrorClass.TRANSIENT_UNKNOWN),
        (KEYED, [LOST, BAD_VALUE], ErrorClass.TRANSIENT_UNKNOWN),
        (KEYED, [LOST, *[DOWN] * 5], ErrorClass.TRANSIENT_UNKNOWN),
        (NATURAL, [LOST, REFUSED], ErrorClass.TRANSIENT_UNKNOWN),
        (NATURAL, [UNANSWERED, BAD_VALUE], ErrorClass.DATA),
    ],
)
def test_a_refusal_is_definite_only_if_no_earlier_try_can_have_succeeded(
    step, planned, error_class
):
    finish = start(step, planned).run()
    assert (finish.state, finish.failure.error_class) == ("FAILED", error_class)


@pytest.mark.parametrize(
    ("step", "error_class"),
    [(KEYED, ErrorClass.TRANSIENT_UNKNOWN), (NATURAL, ErrorClass.PERMANENT)],
)
def test_a_lost_owner_may_have_sent_a_keyed_request(step, error_class):
    assert start(step, [REFUSED], is_lost=True).run().failure.error_class is error_class


@pytest.mark.usefixtures("in_use")
@pytest.mark.parametrize("is_lost", [False, True])
def test_a_key_in_use_is_retried_for_the_timeout_of_the_first_request(is_lost):
    execution = start(KEYED, [REFUSED if is_lost else LOST, *[REFUSED] * 4], is_lost=is_lost)
    assert execution.run().state == "COMPLETED"
    assert set(execution.target.keys()) == {"own/put/1"}
    assert execution.now_ms - NOW_MS >= 24_000


@pytest.mark.usefixtures("in_use")
def test_a_conflict_at_the_first_try_is_a_refusal():
    failure = start(KEYED, [REFUSED]).run().failure
    assert (failure.error_class, failure.code) == (ErrorClass.PERMANENT, "idempotency_key_in_use")


@pytest.mark.usefixtures("in_use")
@pytest.mark.parametrize(("conflicts", "state"), [(2, "COMPLETED"), (3, "FAILED")])
def test_a_conflict_after_verify_is_verified_again(conflicts, state):
    execution = start(VERIFIED, [UNANSWERED, *[REFUSED] * conflicts])
    finish = next(one for _ in range(9) if (one := execution.run()).state in (state, "FAILED"))
    assert finish.state == state
