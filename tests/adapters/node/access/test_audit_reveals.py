"""Each real payload view is committed before its response, and is found by its business key."""

import pytest

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.model.errors import Forbidden, NoLeader, OutcomeUnknown, Unavailable
from molecule.model.operations import design, executions
from molecule.model.operations.administration.nodes import PLAN_DRAIN
from molecule.model.operations.dead_letters import DISCARD_DEAD_LETTER
from molecule.model.operations.declaration.base import ActionOperation, NoArguments
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.processes import DRY_RUN
from molecule.model.operations.tables_queues_triggers import GET_ROW, LIST_ROWS, PUT_ROW
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.model.settings.security_settings import SecuritySettings
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.access.test_audit_log import USERS, AuditedNode
from tests.adapters.node.gateway_fixture import TOKEN


@pytest.fixture
async def site(gateway):
    return AuditedNode(gateway)


async def view_row(site, bearer="anna"):
    return await site.call(GET_ROW, "test/t/MARKER", bearer=bearer, result={"value": "MARKER"})


async def no_leader(*_, **__):
    raise NoLeader("there is no leader")


async def test_every_view_is_committed_before_the_payload_is_returned(site):
    for count in (1, 2, 3):
        await view_row(site)
        assert site.node.state.audit.last == count
    records = await site.records(key="MARKER", action="payload.read")
    assert [record["target"] for record in records] == ["test/t"] * 3
    assert "MARKER" not in str(records)


@pytest.mark.parametrize(
    ("operation", "result", "views"),
    [
        (PLAN_DRAIN, {"documents": 3}, 0),
        (design.EVALUATE, {"value": 7}, 0),
        (design.PREVIEW_FILE, {"documents": [7]}, 0),
        (PUT_ROW, {"value": 7}, 0),
        (PUT_ROW, {"value": "written by another caller"}, 1),
        (LIST_ROWS, {"items": []}, 0),
        (DRY_RUN, {"documents": [], "effects": [{"sent": 7}]}, 1),
    ],
)
async def test_only_real_reveals_are_recorded(site, operation, result, views):
    await site.call(operation, "test/t/k", result=result, value=7)
    assert len(await site.records(action="payload.read")) == views


@pytest.mark.parametrize(("share", "views"), [("logs", 0), ("payloads", 1)])
async def test_a_payload_that_stays_at_the_site_is_no_reveal(gateway, monkeypatch, share, views):
    monkeypatch.setitem(USERS, "hub", Actor(ActorKind.HUB, "user:anna", rights=(Right(("*",)),)))
    site = AuditedNode(gateway, site=SiteSettings(share=(share,)))
    await view_row(site, "hub")
    assert len(await site.records(action="payload.read")) == views


@pytest.mark.parametrize(
    ("fields", "result", "views"),
    [
        ({}, {"result": b"[1]"}, 0),
        ({}, {"result": b"[1]", "repeated_key": True}, 1),
        ({"retry_of": "e0"}, {"result": b"[1]"}, 1),
        ({"retry_of": "e0"}, {"result": b"[]"}, 0),
    ],
)
async def test_a_submission_reveals_only_stored_data(site, fields, result, views):
    request = d.SubmitRequest(credentials=d.Credentials(bearer="anna"), process="orders", **fields)
    reply = d.SubmitReply(results=[d.SubmitResult(execution="e1", **result)])
    await site.guard.filter_submission(request, reply)
    assert site.node.state.audit.last == views


@pytest.mark.parametrize(("profile", "bearer"), [("standard", "anna"), ("regulated", TOKEN)])
async def test_a_payload_is_withheld_without_a_majority(gateway, monkeypatch, profile, bearer):
    site = AuditedNode(gateway, security=SecuritySettings(profile=profile))
    await view_row(site, bearer)
    with monkeypatch.context() as patch:
        patch.setattr(site.node.forwarder, "propose_with_retry", no_leader)
        with pytest.raises(Unavailable, match=r"the payload is withheld .*there is no leader"):
            await view_row(site, bearer)
    records = await site.records(action="payload.read")
    assert [record["outcome"] for record in records] == ["succeeded", "failed"]


async def test_the_standard_profile_lets_the_admin_token_read_without_a_majority(site, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(site.node.forwarder, "propose_with_retry", no_leader)
        assert await view_row(site, TOKEN) == {"value": "MARKER"}
    assert len(await site.records(action="payload.read", outcome="succeeded")) == 1


async def test_a_change_withholds_its_payload_without_claiming_to_have_failed(site, monkeypatch):
    async def discard(_actor):
        monkeypatch.setattr(site.node.forwarder, "propose_with_retry", no_leader)
        return {"documents": [{"value": "MARKER"}]}

    with pytest.raises(OutcomeUnknown, match="was carried out, but the payload is withheld"):
        await site.call(DISCARD_DEAD_LETTER, "1.0", handle=discard)


async def test_views_changes_and_denials_are_found_by_a_key_that_is_not_stored(site):
    await site.pause()
    assert await site.records(key="MARKER-1") == []
    for number in (1, 2):
        name, key = f"e{number}", f"MARKER-{number}"
        await site.node.submit(name, track={"patient": key})
        await site.call(executions.GET_DOCUMENTS, name, result={"documents": [{"value": 1}]})
        answers = [{"effect": f"bill {key}", "answer": "done"}]
        await site.call(executions.RESOLVE_EXECUTION, name, answers=answers)
        with pytest.raises(Forbidden):
            await site.call(executions.GET_DOCUMENTS, name, bearer="ben")
    records = await site.records("ben", key="MARKER-1")
    assert [(each["target"], each["outcome"]) for each in records] == [
        ("e1", outcome) for outcome in ("succeeded", "started", "succeeded", "denied")
    ]
    assert await site.records(key="patient=MARKER-1") == records
    assert await site.records(key="order=MARKER-1") == await site.records(key="*") == []
    assert "MARKER" not in str(await site.audit.queries.export("", {}))
    assert "problem" not in await site.audit.queries.verify("", {})


async def test_an_erasure_is_found_by_the_key_that_it_names(site):
    erase = ActionOperation(
        "erase", NoArguments, idempotent=True, permission="data.erase", runs=Local.GATEWAY
    )
    await site.call(erase, "test", key_name="patient", key_value="MARKER")
    records = await site.records(key="patient=MARKER")
    assert [record["outcome"] for record in records] == ["started", "succeeded"]
    assert "MARKER" not in str(records)


async def test_every_row_of_a_long_page_can_be_found(site):
    rows = [{"key": f"P-{number}", "value": 1} for number in range(450)]
    await site.call(LIST_ROWS, "test/t", result={"items": rows})
    records = await site.records()
    assert [len(each["details"]["key_digests"].split()) for each in records] == [200, 200, 50]
    assert len(await site.records(key="P-449")) == 1
