"""Requests leave records in a hash chain that is stored, copied, expired and verified."""

import asyncio
import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from molecule.access.grants import Right
from molecule.access.policy import ADMIN, Actor, ActorKind
from molecule.model.errors import (
    ApprovalRequired,
    Conflict,
    Denied,
    Forbidden,
    InvalidInput,
    NoLeader,
    OutcomeUnknown,
    Overloaded,
    StorageFull,
)
from molecule.model.operations import design, mcp
from molecule.model.operations.access import audit, identity, roles
from molecule.model.operations.administration.cluster import PURGE_HISTORY
from molecule.model.operations.administration.nodes import (
    DRAIN_NODE,
    GET_CA_CERTIFICATE,
    LIST_NODES,
    TRANSFER_LEADERSHIP,
)
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.deployments import APPLY
from molecule.model.operations.executions import LIST_EXECUTIONS, RESOLVE_EXECUTION
from molecule.model.operations.gateway import GET_METRICS
from molecule.model.operations.processes import PAUSE_PROCESS
from molecule.model.operations.promotions import APPROVE_PROMOTION
from molecule.model.operations.tables_queues_triggers import PUT_ROW
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit.auditor import LATE_DENIALS_BURST, AuditedRequest
from molecule.node.access.audit.event_buffer import BURST
from molecule.node.replication import storage_rows
from molecule.node.wiring.audit import AuditComponents
from molecule.storage import audit_sql
from molecule.storage.snapshot_stream import SnapshotSink
from molecule.storage.state_store import StateStore
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.gateway_fixture import TOKEN, GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT
from tests.fakes.metric_values import figure

USERS = {
    "anna": Actor(ActorKind.USER, "anna", rights=(Right(("*",)),)),
    "ben": Actor(ActorKind.USER, "ben", rights=(Right(("audit.*",), ENVIRONMENT),)),
}


class AuditedNode:
    """A gateway service with an audit log. A user's bearer token is their name."""

    def __init__(self, gateway: GatewayFixture, **settings) -> None:
        self.gateway, self.node, self.guard = gateway, gateway.node, gateway.service._guard
        self.metrics = NodeMetrics(software="0", limits=self.node.limits)
        self.audit = AuditComponents(
            self.node.config.model_copy(update=settings),
            state=lambda: self.node.state,
            store=self.node.store,
            forwarder=self.node.forwarder,
            barrier=gateway.service._barrier,
            epoch=lambda: 1,
            metrics=self.metrics,
        )
        self.guard.auditor = self.audit.auditor
        self.guard.authenticator.validators.append(self._user)

    async def _user(self, credentials):
        return USERS.get(credentials.bearer)

    async def call(self, operation, name="", *, bearer="anna", result=None, handle=None, **fields):
        async def respond(_actor):
            if isinstance(result, BaseException):
                raise result
            return result or {}

        credentials = d.Credentials(bearer=bearer, address="192.0.2.1:50000", reason="INC-1")
        return await self.guard.run(
            ApiCall(operation, name, fields, credentials), handle or respond
        )

    async def records(self, bearer="anna", **query):
        query.setdefault("limit", "1000")
        page = await self.call(
            audit.LIST_AUDIT, bearer=bearer, handle=lambda _: self.audit.queries.page("", query)
        )
        return page["items"][::-1]

    async def pause(self, times=1):
        for _ in range(times):
            await self.call(PAUSE_PROCESS, "orders")
        await self.audit.auditor.writer.flush()

    async def flush_store(self):
        self.node.store.stage(storage_rows.snapshot_batch(self.node.replica._machine.take_dirty()))
        await self.node.store.flush()

    async def edit_store(self, sql, sequence):
        await self.flush_store()
        with closing(sqlite3.connect(Path(self.node.config.data) / "state.db")) as connection:
            connection.execute(sql, (audit_sql.key(sequence),))
            connection.commit()


@pytest.fixture
async def site(gateway):
    return AuditedNode(gateway)


async def test_a_change_is_recorded_before_it_starts_and_again_with_its_outcome(site):
    async def handle(_actor):
        assert site.node.state.audit.last == 1
        return {}

    await site.node.submit("e1")
    await site.call(RESOLVE_EXECUTION, "e1", handle=handle, all="done")
    started, outcome = await site.records()
    assert (started["outcome"], outcome["outcome"]) == ("started", "succeeded")
    assert (
        outcome.items()
        >= {
            "actor": "user:anna",
            "action": "execution.resolve",
            "target": "e1",
            "environment": ENVIRONMENT,
            "address": "192.0.2.1:50000",
            "reason": "INC-1",
            "details": {"all": "done"},
            "started": 1,
        }.items()
    )


@pytest.mark.parametrize(
    ("error", "outcome"),
    [
        (Conflict("MARKER"), "failed"),
        (OutcomeUnknown("MARKER"), "unknown"),
        (ApprovalRequired("MARKER"), "pending"),
        (Forbidden("MARKER"), "denied"),
        (asyncio.CancelledError(), "unknown"),
    ],
)
async def test_a_failure_is_recorded_without_its_message_or_data(site, error, outcome):
    with pytest.raises(type(error)):
        await site.call(PUT_ROW, "test/t/MARKER", result=error, value="MARKER")
    records = await site.records()
    assert [record["outcome"] for record in records] == ["started", outcome]
    assert "MARKER" not in str(records)


@pytest.mark.parametrize(
    ("error", "raised"), [(OutcomeUnknown("lost"), NoLeader), (StorageFull("full"), StorageFull)]
)
async def test_only_a_transfer_runs_without_a_committed_record(site, monkeypatch, error, raised):
    async def fail(*_, **__):
        raise error

    with monkeypatch.context() as patch:
        patch.setattr(site.node.forwarder, "propose_with_retry", fail)
        with pytest.raises(raised):
            await site.call(PAUSE_PROCESS, "orders", result=AssertionError("it ran"))
        await site.call(TRANSFER_LEADERSHIP)
        await site.call(GET_CA_CERTIFICATE)
    records = [(record["operation"], record["outcome"]) for record in await site.records()]
    assert records == [("pause", "failed"), ("transfer", "succeeded")]


async def test_a_sign_in_is_committed_before_the_session_is_returned(site):
    session = {"session": "s1", "user": "anna", "provider": "local", "token": "MARKER"}
    await site.call(identity.SIGN_IN, "anna", bearer="", result=session, password="MARKER")
    assert site.node.state.audit.last == 1
    (record,) = await site.records()
    assert (record["actor"], record["action"]) == ("user:anna", "session.sign_in")
    assert "MARKER" not in str(record)


async def test_a_flood_of_denials_is_counted_and_hides_no_user(site):
    index = site.node.state.index
    for number in range(2000):
        with pytest.raises(Denied):
            await site.call(PAUSE_PROCESS, f"p{number}", bearer="wrong")
    with pytest.raises(Forbidden):
        await site.call(PAUSE_PROCESS, "orders", bearer="ben")
    assert site.node.state.index == index
    anonymous = await site.records(actor="anonymous")
    assert len(anonymous) == BURST + 1
    assert sum(record["count"] for record in anonymous) == 2000
    (denial,) = await site.records(actor="ben")
    assert (denial["outcome"], denial["environment"]) == ("denied", ENVIRONMENT)


async def test_denials_that_follow_a_commit_are_throttled(site):
    for _ in range(LATE_DENIALS_BURST):
        with pytest.raises(Forbidden):
            await site.call(APPLY, "test", result=Forbidden("no"))
    with pytest.raises(Overloaded, match="wait a minute") as raised:
        await site.call(APPLY, "test", result=Forbidden("no"))
    assert raised.value.facts["retry_after_ms"] == 60_000
    assert site.node.state.audit.last == LATE_DENIALS_BURST


async def test_routine_use_of_the_admin_token_is_one_record_and_other_reads_are_none(site):
    for bearer in (TOKEN, TOKEN, TOKEN, "anna"):
        await site.call(LIST_NODES, bearer=bearer)
    await site.call(PURGE_HISTORY, plan=True)
    (record,) = await site.records()
    assert (record["action"], record["count"]) == ("admin_token.read", 3)


async def test_denied_submissions_and_waits_are_recorded(site):
    credentials, service = d.Credentials(bearer="ben"), site.gateway.service
    with pytest.raises(Forbidden):
        await service.submit(d.SubmitRequest(credentials=credentials, process="orders"), 1)
    with pytest.raises(Forbidden):
        await service.wait_for(d.AwaitRequest(credentials=credentials, executions=["e"]), 60.0)
    submission, wait = await site.records(actor="user:ben", outcome="denied")
    assert (submission["action"], submission["environment"]) == ("execution.submit", ENVIRONMENT)
    assert (wait["action"], wait["target"]) == ("execution.read", "e")


async def test_reads_and_invalid_arguments_of_mcp_tools_are_recorded(site):
    async def call(tool, operation, name="", error=None):
        async def handle(_actor):
            if error:
                raise error
            return {}

        credentials = d.Credentials(bearer="anna", tool=tool)
        await site.guard.run(ApiCall(operation, name, {}, credentials), handle)

    await call("", LIST_EXECUTIONS)
    await call("search", LIST_EXECUTIONS)
    await call("lint", design.LINT)
    await call("dev_orders", mcp.CHECK_TOOL_CALL, "orders")
    with pytest.raises(InvalidInput):
        await call("dev_orders", mcp.CHECK_TOOL_CALL, "orders", InvalidInput("not a string"))
    await site.audit.auditor.writer.flush()

    records = await site.records(action="mcp_call")
    assert [(each["details"]["tool"], each["outcome"]) for each in records] == [
        ("search", "succeeded"),
        ("lint", "succeeded"),
        ("dev_orders", "failed"),
    ]


@pytest.mark.parametrize("operation", [roles.CREATE_GRANT, roles.DELETE_GRANT])
async def test_the_target_of_a_grant_is_its_subject(site, operation):
    await site.call(operation, subject="group:support", role="viewer")
    assert [record["target"] for record in await site.records()] == ["group:support"] * 2


async def test_changes_that_need_no_permission_have_dotted_actions(site):
    actions = {
        "api_token_create": "token.create",
        "api_token_revoke": "token.revoke",
        "user_password": "user.change_password",
        "session_revoke": "session.revoke",
        "sign_out": "session.sign_out",
    }
    for operation in vars(identity).values():
        if isinstance(operation, Operation) and operation.name in actions:
            await site.call(operation, "ci")
    assert {each["operation"]: each["action"] for each in await site.records()} == actions


async def never_commit(*_, **__):
    await asyncio.Event().wait()


async def test_a_stopping_node_commits_outcomes_denials_and_counts(site, monkeypatch):
    await site.call(PAUSE_PROCESS, "orders")
    await site.call(LIST_NODES, bearer=TOKEN)
    with pytest.raises(Forbidden):
        await site.call(LIST_NODES, bearer="ben")
    with monkeypatch.context() as patch:
        patch.setattr(site.node.forwarder, "propose_with_retry", never_commit)
        patch.setattr("molecule.node.access.audit.writer._STOP_WAIT_S", 0.01)
        await site.gateway.service.flush_audit_log()
    assert site.node.state.audit.last == 1
    await site.gateway.service.flush_audit_log()
    assert site.node.state.audit.last == 4


async def test_a_csrf_refusal_is_recorded(site):
    with pytest.raises(Forbidden):
        await site.call(
            audit.REPORT_CSRF_REFUSAL, handle=lambda _: site.audit.queries.deny_csrf("", {})
        )
    (record,) = await site.records(actor="anna")
    assert (record["action"], record["outcome"]) == ("csrf_check", "denied")


async def test_a_denied_scrape_is_recorded(site):
    request = d.ReadRequest(
        resource=GET_METRICS.name,
        query={"authorize": "true"},
        credentials=d.Credentials(bearer="ben"),
    )
    with pytest.raises(Forbidden):
        await site.gateway.service.read(request)
    (record,) = await site.records(actor="ben")
    assert (record["action"], record["outcome"]) == ("metrics.read", "denied")


async def test_the_filter_for_a_process_finds_who_approved_it(site):
    processes = [{"process": name, "version": "abc"} for name in ("greet", "orders")]
    request = AuditedRequest(ApiCall(APPROVE_PROMOTION, "c1", {}, d.Credentials()), ADMIN)
    async with site.audit.auditor.observe(request):
        request.view = {"author": "user:bo", "processes": processes}
    assert [one["action"] for one in await site.records(target="orders")] == ["promotion.approve"]
    assert await site.records(target="order") == []


async def test_the_list_is_filtered_paged_and_limited_to_the_callers_environments(site):
    await site.pause()
    await site.call(DRAIN_NODE, "n1")

    async def sequences(bearer="anna", **query):
        return [record["sequence"] for record in await site.records(bearer, **query)]

    assert await sequences("ben") == await sequences(action="process.*") == [1, 2]
    assert await sequences(outcome="started") == [1, 3]
    assert await sequences(limit="2", cursor="3") == [2, 3]
    assert await sequences(until="1") == await sequences(environment="other") == []
    with pytest.raises(Forbidden, match=r"audit\.export"):
        await site.call(audit.EXPORT_AUDIT, bearer="ben")


@pytest.mark.parametrize(
    ("sql", "sequence", "problem"),
    [
        (
            "UPDATE snapshot SET value = replace(value, 'anna', 'ben') WHERE key = ?",
            3,
            "was altered",
        ),
        ("UPDATE snapshot SET value = 'x' WHERE key = ?", 3, "was altered"),
        ("DELETE FROM snapshot WHERE key = ?", 1, "is missing"),
        ("DELETE FROM snapshot WHERE table_name = 'audit_records' AND key >= ?", 5, "is missing"),
    ],
)
async def test_verification_names_the_first_broken_record(site, sql, sequence, problem):
    await site.pause(3)
    assert "problem" not in await site.audit.queries.verify("", {})
    await site.edit_store(sql, sequence)
    result = await site.audit.queries.verify("", {})
    assert result["problem"].startswith(f"record {sequence} {problem}")
    assert figure(site.metrics.registry, "audit_chain_breaks_total") == 1


async def test_expiry_keeps_the_chain_verifiable_and_stops_at_a_broken_record(site):
    await site.pause(2)
    await site.edit_store("DELETE FROM snapshot WHERE key = ?", 3)
    now_ms = site.node.at_ms + site.node.config.retention.audit_ms
    assert not await replace(site.audit.expiry, now_ms=lambda: now_ms).expire_some()
    expiry = replace(site.audit.expiry, now_ms=lambda: now_ms + 60_000)
    assert await expiry.expire_some()
    assert not await expiry.expire_some()
    assert figure(site.metrics.registry, "audit_chain_breaks_total") == 2
    await site.flush_store()
    assert list(await site.node.store.audit_records(1, 4)) == [4]
    assert (await site.audit.queries.verify("", {}))["sequence"] == 3


async def test_a_snapshot_copies_the_records_but_does_not_load_them(site, tmp_path, monkeypatch):
    monkeypatch.setattr("molecule.node.access.audit.queries._SCANNED_PER_REQUEST_MAX", 4)
    await site.pause(3)
    await site.flush_store()
    sink = SnapshotSink(tmp_path / "copy.db")
    async with site.node.store.snapshot() as reader:
        async for chunk in reader.chunks():
            await sink.write(chunk)
    await sink.finish()
    copy = await StateStore.open(tmp_path / "copy.db", limits=site.node.limits)
    try:
        rows = [(table, key.decode(), value) for table, key, value in copy.snapshot_rows()]
        machine = type(site.node.replica._machine).restore(rows, index=1, term=1, rolling_hash=b"")
        queries = replace(site.audit.queries, store=copy, state=lambda: machine.state)
        result = await queries.verify("", {"cursor": (await queries.verify("", {}))["next"]})
    finally:
        await copy.close()
    assert (result["anchor"], result["next"]) == (f"6:{site.node.state.audit.last_hash}", None)
