"""The steps of Shopify, NetSuite and Business Central between an order and its refund."""

import pytest

from tests.applications import test_vendor_behavior
from tests.applications.mock_peer import Refusal
from tests.applications.peers.shopify import LOCATION
from tests.applications.test_vendor_behavior import outcome_of, two_records

pytestmark = pytest.mark.slow
add = test_vendor_behavior.add


def around_mutations(peer, name, *, before=lambda: None, loses_response=False):
    """Run `before` ahead of the first such mutation, and maybe lose its response."""
    handle, seen = peer.handle, []

    async def changed(request):
        if seen or name not in await request.text():
            return await handle(request)
        seen.append(before())
        response = await handle(request)
        if loses_response:
            raise Refusal(504, {})
        return response

    peer.handle = changed
    return seen


async def test_a_shopify_order_has_its_customer_and_keeps_its_address(add):
    profile, peer = await add("shopify")
    customer = {"id": "gid://shopify/Customer/1", "email": "ada@example.com"}
    address = {"city": "Oslo", "phone": "+4712345678"}
    tax = {"title": "VAT", "rate": 0.25, "priceSet": {"shopMoney": {"amount": "1.23"}}}
    order = peer.insert("orders", {"customer": customer, "shippingAddress": address})
    order["shippingLines"] = [{"title": "Post", "taxLines": [tax]}]
    peer.insert("orders", {})
    known, guest = await profile.run("orders.list")
    assert (known["customer"].items() >= customer.items(), guest["customer"]) == (True, None)
    (line,) = await profile.run("order_shipping_lines", order=order["id"])
    assert line["taxLines"] == [tax]
    moved = {"shippingAddress": {"city": "Bergen"}}
    await profile.run("orders.update", moved, record_id=order["id"])
    assert order["shippingAddress"].items() >= (address | {"city": "Bergen"}).items()


async def test_a_shopify_search_leaves_out_longer_values(add):
    profile, peer = await add("shopify")
    wanted, _ = (peer.insert("variants", {"inventoryItem": {"sku": x}}) for x in ('A "1', 'A "12'))
    found = await profile.run("variants.find", match={"inventoryItem.sku": 'A "1'})
    assert [one["id"] for one in found] == [wanted["id"]]


async def test_shopify_ships_an_order_in_parts(add):
    profile, peer = await add("shopify")
    part = {
        "id": "gid://x/1",
        "lineItems": [{"id": "gid://x/2", "sku": "A", "remainingQuantity": 3}],
    }
    order = peer.insert("orders", {"fulfillmentOrders": [part]})["id"]
    (part,) = await profile.run("fulfillment_orders", order=order)
    (line,) = await profile.run("fulfillment_order_lines", fulfillment_order=part["id"])
    some = {"lines": [{"id": line["id"], "quantity": 1}], "tracking": {"number": "T1"}}
    await profile.run("fulfill", fulfillment_order=part["id"], **some)
    await profile.run("fulfill", fulfillment_order=part["id"])
    shipments = await profile.run("order_fulfillments", order=order)
    assert shipments[0]["trackingInfo"][0]["number"] == "T1"
    lines = [await profile.run("fulfillment_lines", fulfillment=one["id"]) for one in shipments]
    assert [[one["quantity"] for one in some] for some in lines] == [[1], [2]]


async def test_shopify_refunds_once_after_a_lost_response(add):
    profile, peer = await add("shopify")
    order = peer.insert("orders", {})["id"]
    lost = around_mutations(peer, "refundCreate", loses_response=True)
    money = [{"amount": "19.90", "gateway": "manual", "parentId": "gid://x/1"}]
    await profile.run("refund", order=order, transactions=money, lines=[{"quantity": 2}])
    (payment,) = await profile.run("order_payments", order=order)
    assert (len(lost), payment["amountSet"]["shopMoney"]["amount"]) == (1, "19.90")
    (refund,) = await profile.run("order_refunds", order=order)
    assert [x["quantity"] for x in await profile.run("refund_lines", refund=refund["id"])] == [2]
    assert await profile.run("refund_shipping_lines", refund=refund["id"]) == []


async def test_a_shopify_order_is_paid_and_cancelled(add):
    profile, peer = await add("shopify")
    order, choices = peer.insert("orders", {}), {"refund": False, "restock": True}
    await profile.run("mark_order_paid", order=order["id"])
    await profile.run("cancel_order", order=order["id"], **choices)
    assert (order["displayFinancialStatus"], order["cancelReason"]) == ("PAID", "OTHER")
    assert (await outcome_of(profile, "cancel_order", order="gid://x/1", **choices)).error


async def test_shopify_sets_the_stock_despite_a_sale(add):
    profile, peer = await add("shopify")
    level, other = two_records(peer, "stock_levels")
    sold = around_mutations(peer, "inventorySet", before=lambda: level.update(available=4))
    where = {"location": LOCATION}
    await profile.run("stock_levels.update", {"available": 9}, record_id=level["id"], **where)
    await profile.run("set_stock", inventory_item=other["inventoryItemId"], available=0, **where)
    assert (len(sold), level["available"], other["available"]) == (1, 9, 0)


async def test_netsuite_turns_an_order_into_its_later_documents(add):
    profile, peer = await add("netsuite")
    order, _ = two_records(peer, "sales_orders")
    await profile.run("fulfill_order", record_id=order["id"])
    await profile.run("invoice_order", record_id=order["id"], values={"externalId": "I-1"})
    (invoice,) = await profile.run("invoices.find", match={"externalId": "I-1"})
    await profile.run("credit_invoice", record_id=invoice["id"])
    origins = [
        peer.tables[x][0]["createdFrom"]["id"] for x in ("item_fulfillments", "credit_memos")
    ]
    assert origins == [order["id"], invoice["id"]]


@pytest.mark.parametrize("record", ["invoices", "credit_memos"])
async def test_a_netsuite_list_has_the_amount_status_and_time_of_a_read(add, record):
    profile, peer = await add("netsuite")
    row = peer.insert(record, {"total": 0.5, "status": {"refName": "Open"}})
    (listed,) = await profile.run(f"{record}.list")
    names = ("total", "status", "lastModifiedDate")
    assert [listed[name] for name in names] == [row[name] for name in names]


async def test_business_central_credits_and_cancels_invoices(add):
    profile, peer = await add("business-central")
    credited, cancelled = two_records(peer, "sales_invoices")
    await profile.run("credit_invoice", record_id=credited["id"])
    (memo,) = await profile.run("sales_credit_memos.find", match={"invoiceId": credited["id"]})
    await profile.run("post_credit_memo", record_id=memo["id"])
    await profile.run("cancel_invoice", record_id=cancelled["id"])
    assert (peer.tables["sales_credit_memos"][0]["status"], cancelled["status"]) == (
        "Open",
        "Canceled",
    )
