"""The engine and the worker tell the outage of a target from a record that always fails."""

import asyncio
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest

from molecule.component.contract import Reply
from molecule.config import Limits
from molecule.connectors.sql.dialects.mysql import errors as mysql_errors
from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.engine.protocol.failures import Failure, encode_response, from_error
from molecule.engine.protocol.outage_waits import LoginPause
from molecule.model.effect import Blame, ErrorClass
from molecule.model.errors import StepError
from molecule.model.settings.connection_gate_policy import GatePolicy
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts import outage_detection, outage_review
from molecule.worker.attempts.connection_gates import GateClient
from molecule.worker.attempts.outage_detection import Evidence, Verdict
from molecule.worker.network import control_requests, reach_tests
from molecule.worker.security import login_backoff
from tests.fakes.executions import NOW_MS, Execution, a_process, documents
from tests.unit.engine.operations.test_outages import definition

MINUTE_MS = 60_000
PUT = "id: a, type: http.request, connection: bank, method: PUT, path: '/${id}'"
SET_ASIDE = f"{PUT}, on_error: dead_letter"
BAD_GATEWAY = Failure(ErrorClass.TRANSIENT_UNKNOWN, "http_502", "bad gateway")
THROTTLED = Failure(ErrorClass.TRANSIENT_DEFINITE, "http_429", "slow down")
TIMEOUT = replace(BAD_GATEWAY, code="timeout")
REJECTED = Failure(ErrorClass.PERMANENT, "credential", "wrong password", is_login_rejected=True)


class Load(Execution):
    """Five records go to a target that refuses the `bad` ones, or else all for half an hour."""

    def __init__(self, monkeypatch, failure, step=SET_ASIDE, *, bad=(), is_batch=False, **status):
        parsed = definition(step)
        parsed = replace(parsed, steps=(replace(parsed.steps[0], waits_out_outages=is_batch),))
        process = replace(a_process("steps: [{id: a, type: target.put}]"), definition=parsed)
        super().__init__(process, documents(*({"id": number} for number in range(5))))
        self.error, self.bad, self.arrived, self.tried = failure, bad, [], Counter()

        async def call(_message):
            return w.CallAnswer(done=True, gate=w.GateAnswer(**status))

        async def control(*_):
            return "http_404" if bad else failure.code

        async def test(*_, **__):
            return w.ConnectionTested(reached=bool(bad) or failure is not TIMEOUT)

        monkeypatch.setattr(control_requests, "response_code", control)
        monkeypatch.setattr(reach_tests, "run", test)
        self.gate_client = GateClient(SimpleNamespace(call=call), w.RunExecution(), Limits())

    def facts(self):
        return replace(super().facts(), waits_for_targets=True)

    def _perform(self, item, at_ms):
        record = int(item.request.body["path"][1:])
        self.tried[record] += 1
        if not (record in self.bad if self.bad else at_ms < NOW_MS + 30 * MINUTE_MS):
            self.arrived.append(record)
            return RequestPerformed(item.call, at_ms, 1, Reply(({},)))
        event = RequestFailed(item.call, at_ms, 1, self.error, sent=True)
        if not self.gate_client.suspects_outage(item, event):
            return event
        new_worker = SimpleNamespace(
            gate=GatePolicy,
            succeeded_at_ms={},
            outage_at_ms={},
            login_backoff=lambda _: login_backoff.LoginBackoff(str),
            login_id=lambda *_, **__: "login",
        )
        with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
            event = runner.run(outage_review.review(self.gate_client, item, new_worker, event))
        return replace(event, opened_breaker="")  # A timer stands in for the cluster's probes.


@pytest.mark.parametrize(
    "failure",
    [
        BAD_GATEWAY,
        THROTTLED,
        TIMEOUT,
        REJECTED,
        replace(BAD_GATEWAY, code="http_521"),
        Failure(ErrorClass.PERMANENT, "http_401", "revoked token"),
        *(
            from_error(mysql_errors.classify_error(Exception(number, "down"), committing=False))
            for number in (1047, 3032)
        ),
    ],
)
def test_no_record_is_set_aside_in_an_outage(monkeypatch, failure):
    load = Load(monkeypatch, failure, has_logged_in=True)
    load.run()
    assert load.arrived == [0, 1, 2, 3, 4]


@pytest.mark.parametrize("is_batch", [False, True])
@pytest.mark.parametrize(
    ("failure", "minutes"),
    [
        (BAD_GATEWAY, 2),
        (THROTTLED, 12),
        (replace(BAD_GATEWAY, code="http_500"), 1),
        (Failure(ErrorClass.PERMANENT, "http_403", "forbidden"), 1),
    ],
)
def test_records_that_always_fail_do_not_stop_their_list(monkeypatch, failure, minutes, is_batch):
    load = Load(monkeypatch, failure, bad=(0, 2), is_batch=is_batch)
    load.run()
    assert load.arrived == [1, 3, 4]
    assert load.now_ms < NOW_MS + minutes * MINUTE_MS


@pytest.mark.parametrize("failure", [BAD_GATEWAY, TIMEOUT])
def test_a_record_fails_if_the_target_serves_other_executions(monkeypatch, failure):
    load = Load(monkeypatch, failure, PUT, bad=(0,), is_serving=True)
    assert (load.run().state, load.arrived) == ("FAILED", [1, 2, 3, 4])
    assert [one.failure.code for one in load.letters] == [failure.code]
    assert load.now_ms < NOW_MS + MINUTE_MS


def test_a_list_waits_although_another_route_of_the_gateway_works(monkeypatch):
    class ShortOutage(Load):
        def _perform(self, item, at_ms):
            self.bad = range(5) if at_ms < NOW_MS + 50_000 else (None,)
            return super()._perform(item, at_ms)

    load = ShortOutage(monkeypatch, BAD_GATEWAY, bad=range(5), is_serving=True)
    load.run()
    assert load.arrived == [0, 1, 2, 3, 4]


def test_an_outage_does_not_shorten_the_wait_for_the_next_one(monkeypatch):
    class TwoOutages(Load):
        def _perform(self, item, at_ms):
            self.bad = (0, *(record for record in (1, 3) if self.tried[record] < 7))
            return super()._perform(item, at_ms)

    load = TwoOutages(monkeypatch, BAD_GATEWAY, bad=(0,))
    load.run()
    assert load.arrived == [1, 2, 3, 4]


def test_a_credential_that_never_worked_fails_at_once(monkeypatch):
    load = Load(monkeypatch, REJECTED, PUT)
    assert (load.run().reason, load.tried) == ("credential", {0: 1})


@pytest.mark.parametrize("code", ["http_401", "certificate", "host_key"])
def test_a_connection_that_never_worked_sets_no_row_aside(monkeypatch, code):
    load = Load(monkeypatch, Failure(ErrorClass.PERMANENT, code, "refused"))
    assert (load.run().reason, load.tried, load.letters) == (code, {0: 1}, [])


@pytest.mark.parametrize("blame", [None, *Blame])
def test_no_blame_resends_an_uncertain_once_request(monkeypatch, blame):
    step = SET_ASIDE.replace("PUT", "POST")
    load = Load(monkeypatch, replace(BAD_GATEWAY, blame=blame), step, has_logged_in=True)
    assert (load.run().state, set(load.tried.values())) == ("IN_DOUBT", {1})


@pytest.mark.parametrize(("waits", "arrived"), [("true", 5), ("false", 0)])
def test_a_step_can_have_its_own_retry_and_wait(monkeypatch, waits, arrived):
    load = Load(monkeypatch, BAD_GATEWAY, f"{PUT}, retry: {{max: 0, outage_wait: {waits}}}")
    load.run()
    assert len(load.arrived) == arrived


def test_the_oldest_request_gives_other_waiters_a_turn():
    alone = Evidence(Blame.OVERLOAD, probes=1)
    assert outage_detection.decide(alone) is Verdict.OPEN_BREAKER
    assert outage_detection.decide(replace(alone, others_wait=True)) is Verdict.WAIT_ALONE


def test_a_vendors_code_is_judged_by_its_status():
    failure = replace(THROTTLED, code="MAINTENANCE", response=encode_response({"status": 503}))
    assert outage_detection.blame_of(failure) is Blame.OVERLOAD


def test_a_login_pause_holds_on_any_worker_until_the_credential_changes():
    pause = login_backoff.next_pause(LoginPause(), "old", 0)
    with pytest.raises(StepError, match="pause for 15 minutes"):
        login_backoff.check_pause(pause, "old", 14 * MINUTE_MS)
    login_backoff.check_pause(pause, "new", 1)
    login_backoff.check_pause(pause, "old", 15 * MINUTE_MS)
    assert login_backoff.next_pause(pause, "old", 0).until_ms == 30 * MINUTE_MS


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/orders/${id}/lines", "/orders/"),
        ("/v1/pay/", "/v1/"),
        ("/pay?to=/${id}", "/"),
        ("${url}", "/"),
    ],
)
def test_a_control_request_names_neither_the_record_nor_the_action(path, expected):
    assert control_requests.path_of(definition(PUT.replace("/${id}", path)).steps[0]) == expected
