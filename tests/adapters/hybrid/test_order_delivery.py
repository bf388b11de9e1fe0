"""What a hub does with a stored order after a restore or an interruption."""

from types import SimpleNamespace

import pytest

from molecule.hybrid.link.record_commits import commit
from molecule.hybrid.orders import views
from molecule.hybrid.orders.delivery import OrderDelivery
from molecule.hybrid.orders.records import ORDERS, SITE_PAUSES, Order
from molecule.model.errors import Forbidden, LinkDown, NotFound
from molecule.model.hybrid import orders, relay

CALLER = relay.RelayedCaller(subject="user:anna", rights=())


async def deliver(hub, stored, error=None):
    """Return the calls that a site accepts. `error` is its response to the method for orders."""
    accepted = []

    async def call(_site, method, request):
        if error and method is orders.APPLY_ORDER:
            raise error
        accepted.append((request.operation, request.name))

    hub.calls = SimpleNamespace(call=call, links={})
    await commit(hub, *(ORDERS.put(f"east/prod/process/{one.name}", one) for one in stored))
    await OrderDelivery(hub).serve("east", orders.OrdersRequest())
    return accepted


def shown(hub):
    return [(one["action"], one["name"], one["state"]) for one in views.by_site(hub)["east"]]


def order(operation, process, **fields):
    return Order(operation, process, {"environment": "prod"}, CALLER, 1, **fields)


async def test_pauses_are_delivered_before_resumes_and_only_once(hub):
    accepted = await deliver(hub, [order("resume", "a"), order("pause", "b")])
    assert accepted == [("pause", "b"), ("resume", "a")]
    assert not hub.records.all(ORDERS)


async def test_a_resume_from_before_a_restore_is_dropped(hub):
    hub.state().generation = type(hub.state().generation)(number=5)
    stored = [order("resume", "a"), order("pause", "b", restored_at_ms=5)]
    await commit(hub, ORDERS.put("east/prod/process/a", stored[0]))
    assert shown(hub) == [("resume", "a", "dropped")]
    assert await deliver(hub, stored) == [("pause", "b")]
    assert shown(hub) == [("resume", "a", "dropped")]
    assert not hub.records.all(ORDERS)


@pytest.mark.parametrize("operation", ["pause", "freeze", "stop"])
async def test_an_order_that_stops_work_survives_a_restore(hub, operation):
    hub.state().generation = type(hub.state().generation)(number=5)
    stored = [order(operation, "a"), order("resume", "b", restored_at_ms=5)]
    await commit(hub, ORDERS.put("east/prod/process/a", stored[0]))
    assert shown(hub) == [(operation, "a", "waiting")]
    assert await deliver(hub, stored) == [(operation, "a"), ("resume", "b")]
    assert shown(hub) == []


async def test_a_refused_order_is_shown_until_a_later_one_succeeds(hub):
    await deliver(hub, [order("pause", "a"), order("freeze", "b")], Forbidden("no"))
    assert views.dropped_counts(hub) == {("east", "prod"): 2}
    await deliver(hub, [order("pause", "a")])
    assert shown(hub) == [("freeze", "b", "dropped")]


async def test_a_pause_of_a_missing_process_is_lost_only_if_it_was_for_one_site(hub):
    await commit(hub, SITE_PAUSES.put("east/prod/process/b", value=True))
    await deliver(hub, [order("pause", "a"), order("pause", "b")], NotFound("none"))
    assert shown(hub) == [("pause", "b", "dropped")]


async def test_an_interrupted_delivery_keeps_the_order(hub):
    with pytest.raises(LinkDown):
        await deliver(hub, [order("pause", "a")], LinkDown("lost"))
    assert list(hub.records.all(ORDERS)) == ["east/prod/process/a"]
    assert shown(hub) == [("pause", "a", "waiting")]


async def test_the_end_of_each_order_is_audited(hub):
    recorded, propose = [], hub.forwarder.propose_with_retry

    async def record(commands, **options):
        recorded.extend(event for one in commands for event in one.append_audit.events)
        return await propose(commands, **options)

    hub.forwarder.propose_with_retry = record
    await deliver(hub, [order("pause", "a")])
    await deliver(hub, [order("resume", "b")], Forbidden("no"))
    assert [(one.target, one.details["order"], one.outcome, one.reason) for one in recorded] == [
        ("a", "pause process", "succeeded", ""),
        ("b", "resume process", "failed", "no"),
    ]
