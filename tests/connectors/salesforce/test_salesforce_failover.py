"""Bulk jobs and lists of records in the real engine, with a crash at every point."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import count

import pytest

from molecule.definition.process.parser import parse_process
from molecule.engine.protocol import failures
from molecule.engine.protocol.events import RequestFailed, RequestPerformed
from molecule.model.errors import StepError
from molecule.model.runtime.execution_states import ExecutionState
from molecule.sdk import testing
from tests.fakes import salesforce
from tests.fakes.executions import LIMITS, Execution, a_process, at_points, documents

TARGET = "connection: c, object: Account, external_id: No__c"
BULK = f"type: salesforce.bulk, {TARGET}"
RECORDS = [
    {"No__c": "1", "Name": 'Zoë, "A"\r\nB', "Phone": None},
    {"No__c": "2", "Size__c": 1.5},
    {"Name": "no number"},
    {"No__c": "4", "Name": "d", "Parent": {"No__c": "1"}},
]


@pytest.fixture
def org():
    """A fake with a `client`, and `run` for coroutines, because the engine's harness blocks."""
    with asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        stack = AsyncExitStack()
        fake = runner.run(stack.enter_async_context(salesforce.running()))
        auth = f"{{type: oauth2.client_credentials, client: {salesforce.CLIENT_ID}}}"
        settings = f"{{base_url: '{fake.url}', credential: 'env:S', auth: {auth}}}"
        fake.client = testing.make_client(
            "salesforce", settings, {"env:S": salesforce.CLIENT_SECRET}
        )
        stack.push_async_callback(fake.client.close)
        runner.run(fake.client.open())
        fake.run = runner.run
        yield fake
        runner.run(stack.aclose())


class SalesforceExecution(Execution):
    def __init__(self, fake, step, **options):
        text = f"molecule: 2\nprocess: story\nsteps: [{{id: write, {step}}}]"
        parsed = parse_process(text.encode(), "p.yaml", testing.installed_components(), LIMITS)
        process = a_process("steps: [{id: a, type: stop}]")
        process = replace(process, definition=parsed.definition)
        super().__init__(process, documents(RECORDS), **options)
        self.fake = fake

    def _perform(self, item, at_ms):
        async def perform():
            call = testing.make_call()
            return await item.step.component.perform(self.fake.client, item.request, call)

        try:
            return RequestPerformed(item.call, at_ms, 10, self.fake.run(perform()))
        except StepError as error:
            self.step_error = error
            return RequestFailed(item.call, at_ms, 10, failures.from_error(error), True)


def test_bulk_job_ingests_once(org):
    org.polls_per_job = 2
    for point in count():
        org.org, org.jobs = salesforce.Org(), {}
        step = f"{BULK}, every: 1m, on_error: dead_letter"
        execution = SalesforceExecution(org, step, crash=at_points([point]), seed=point)
        assert execution.run().state is ExecutionState.COMPLETED
        assert org.org.writes_by("Account", "No__c") == {"1": 1, "4": 1}
        assert execution.kept.dead_letters == [
            ({"Name": "no number"}, "invalid_record"),
            ({"No__c": "2", "Size__c": "1.5"}, "REQUIRED_FIELD_MISSING"),
        ]
        if execution.attempts == len(execution.finishes):
            break
    assert point > 10
    first, last = org.org.records("Account")
    assert (first["Name"], first["Phone"], last["Parent.No__c"]) == (RECORDS[0]["Name"], None, "1")


@pytest.mark.parametrize(
    ("on_error", "state", "dead_letters"),
    [("fail", "FAILED", 2), ("dead_letter", "COMPLETED", 2), ("drop", "COMPLETED", 0)],
)
def test_failed_records_follow_on_error(org, on_error, state, dead_letters):
    execution = SalesforceExecution(org, f"type: salesforce.upsert, {TARGET}, on_error: {on_error}")
    assert execution.run().state is ExecutionState[state]
    assert len(execution.letters) == dead_letters
    assert len(org.org.records("Account")) == 2


async def test_failed_job_reports_the_reason(crm):
    records = [{"No__c": "1", "SystemModstamp": "x"}]
    with pytest.raises(StepError, match="is Failed after 0 records: InvalidBatch"):
        await testing.run_operation(crm.client, f"{{{BULK}, every: 1ms}}", records)


def test_a_job_that_fails_midway_keeps_the_records_that_it_did_not_write(org):
    org.rows_before_failure = 2
    execution = SalesforceExecution(org, BULK)
    assert execution.run().state is ExecutionState.FAILED
    assert execution.step_error.error_code == "job_failed"
    assert "1 of 3 records were written, and 2 are in dead letters" in execution.step_error.message
    assert execution.kept.dead_letters[1:3] == [
        ({"No__c": "2", "Size__c": "1.5"}, "REQUIRED_FIELD_MISSING"),
        ([{"No__c": "4", "Name": "d", "Parent.No__c": "1"}], "unprocessed"),
    ]


async def test_failures_that_salesforce_does_not_list_are_reported(crm):
    crm.lists_failures = False
    with pytest.raises(StepError, match=r"2 of 3 records were written.*list the other 1") as raised:
        await testing.run_operation(crm.client, f"{{{BULK}, every: 1ms}}", RECORDS)
    assert raised.value.error_code == "results_incomplete"


async def test_waiting_is_bounded(crm):
    crm.polls_per_job = 100
    with pytest.raises(StepError, match="still InProgress"):
        await testing.run_operation(crm.client, f"{{{BULK}, every: 1ms, wait_max: 2ms}}", RECORDS)
