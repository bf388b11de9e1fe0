"""The order-to-cash template books the same business with each shop and each ERP."""

import re
from contextlib import asynccontextmanager
from decimal import Decimal

import pytest

from tests.applications.order_flow.books import Books
from tests.applications.order_flow.business_central import Company
from tests.applications.order_flow.netsuite import Account
from tests.applications.order_flow.odoo import Database
from tests.applications.order_flow.shops import ShopifyStore, WooCommerceStore, amounts
from tests.applications.order_flow.template import PRICES, STOCK, Template

pytestmark = pytest.mark.slow

MOCK_ERPS = (Company, Account)
PAIRS = [
    *((shop, erp) for shop in (ShopifyStore, WooCommerceStore) for erp in MOCK_ERPS),
    pytest.param(ShopifyStore, Database, marks=[pytest.mark.server, pytest.mark.soak]),
]
BASKET = {"TEA": 3, "POT": 1, "CUP/L": 2}


def name_of(application):
    return application.name


@asynccontextmanager
async def trading(shop_class, erp_class, folder):
    shop, erp = shop_class(), erp_class()
    async with shop.running(folder), erp.running(folder):
        await erp.set_up()
        yield shop, erp, Template(shop, erp)


def total_and_tax(quantities, discount=0):
    lines = [amounts(*line, discount) for line in (*quantities.items(), ("", 1))]
    return sum(map(sum, lines)), sum(tax for _, tax in lines)


async def take_orders(template, erp):
    """Take the orders. If the ERP cannot pay refunds, do what each error asks for."""
    errors = await template.errors_of("take-orders")
    if errors and not erp.pays_refunds:
        for error in errors:
            asked = re.search(
                r"refund of (SHOP-\d+).* refund of ([\d.]+) .* number (SHOP-R\d+)", error
            )
            assert asked, error
            erp.post(asked[3], asked[1], -Decimal(asked[2]))
        template.forget_cursors()
        errors = await template.errors_of("take-orders")
    assert errors == []


async def check(erp, number, expected):
    actual = await erp.books(number)
    # The ERP rounds each rate's tax once, and the shop each line's.
    assert abs(actual.tax - expected.tax) <= Decimal("0.02")
    actual.tax = expected.tax
    assert actual == expected


@pytest.mark.parametrize(("shop_class", "erp_class"), PAIRS, ids=name_of)
async def test_orders_agree_to_the_cent(shop_class, erp_class, tmp_path):
    async with trading(shop_class, erp_class, tmp_path) as (shop, erp, template):
        await template.run("publish-products")
        shipped, corrected = shop.place(BASKET, discount=10), shop.place(BASKET, email=None)
        abandoned, returned = shop.place({"POT": 2}), shop.place(BASKET, email="Ada@example.com")
        shop.pay(shipped)
        shop.pay(returned)
        await take_orders(template, erp)
        whole, tax = total_and_tax(BASKET)
        await check(erp, corrected, Books(whole, BASKET, "Main 1"))

        shop.correct(corrected, "POT", -1)
        shop.correct(corrected, "CUP/S", 4, street="New 2")
        shop.pay(corrected)
        shop.cancel(abandoned)
        shop.cancel(returned)
        await erp.ship(shipped)
        await template.run("report-deliveries")
        assert [shop.is_shipped(one) for one in (shipped, corrected)] == [True, False]
        shop.refund_unit(shipped, "TEA")
        await take_orders(template, erp)
        shop.refund_amount(shipped, "2.50")
        await take_orders(template, erp)

        (whole, tax), (tea, tea_tax) = total_and_tax(BASKET, 10), amounts("TEA", 1, 10)
        kept = whole - tea - tea_tax - Decimal("2.50")
        assert (whole, kept) == (Decimal("72.65"), Decimal("65.35"))
        await check(erp, shipped, Books(whole, BASKET, "Main 1", kept, tax - tea_tax, kept))
        basket = {"TEA": 3, "CUP/L": 2, "CUP/S": 4}
        whole, tax = total_and_tax(basket)
        billed = (whole, tax) if erp.invoices_on_payment else (0, 0)
        await check(erp, corrected, Books(whole, basket, "New 2", *billed, whole))
        await check(erp, abandoned, Books())
        await check(erp, returned, Books())

        await template.run("publish-products")
        offers = shop.offers()
        for sku, price in PRICES.items():
            left = STOCK - BASKET.get(sku, 0) - basket.get(sku, 0)
            assert offers[sku][:2] == (
                price,
                left if erp.has_variant_stock or "/" not in sku else None,
            )
        assert offers.keys() == PRICES.keys()
        assert offers["CUP/S"][2] == offers["CUP/L"][2] != offers["POT"][2]

        before = await shop.state(), await erp.state()
        template.forget_cursors()
        for process in ("take-orders", "report-deliveries", "publish-products"):
            await template.run(process)
        assert (await shop.state(), await erp.state()) == before

        shop.correct(corrected, "TEA", 1)
        (error,) = await template.errors_of("check-totals", quiet_minutes=0)
        assert re.findall(r"order #?(\d+):", error) == [str(corrected % 10_000)]


@pytest.mark.parametrize("erp_class", MOCK_ERPS, ids=name_of)
async def test_an_order_that_cannot_be_booked_names_the_remedy(erp_class, tmp_path):
    async with trading(ShopifyStore, erp_class, tmp_path) as (shop, erp, template):
        swapped, credited, returned, unknown, mistaxed = (shop.place(BASKET) for _ in range(5))
        for number in (swapped, credited, mistaxed):
            shop.pay(number)
        shop.refund_unit(credited, "POT")
        await take_orders(template, erp)
        await erp.ship(swapped)
        await erp.ship(mistaxed)
        before = [await erp.books(one) for one in (swapped, credited, returned, unknown)]

        # The total stays the same.
        shop.correct(swapped, "CUP/L", -2)
        shop.correct(swapped, "CUP/S", 2)
        shop.cancel(credited)
        shop.agree(shop.order(returned), "RETURN", [])
        shop.correct(unknown, "TEA", 1)
        (sale,) = shop.order(unknown)["agreements"][-1]["sales"]
        sale["lineItem"] = {"id": "gid://x/1", "sku": "CUP/XL", "name": "Cup"}
        shop.refund_unit(mistaxed, "POT")
        (sale,) = shop.order(mistaxed)["agreements"][-1]["sales"]
        sale["taxes"][0]["taxLine"]["ratePercentage"] = 7.0
        template.forget_cursors()
        errors = await template.errors_of("take-orders")
        remedies = (
            *("changed or cancelled in the shop after", "its credit memo"),
            *("a return or an exchange", "CUP/XL", "check that tables/taxes.csv"),
        )
        assert len(errors) == len(remedies)
        assert all(map(str.__contains__, errors, remedies)), errors
        assert [await erp.books(one) for one in (swapped, credited, returned, unknown)] == before

        sale["taxes"][0]["taxLine"]["ratePercentage"] = 19.0
        shop.tables["orders"] = [shop.order(mistaxed)]
        template.forget_cursors()
        await take_orders(template, erp)
        (whole, tax), (pot, pot_tax) = total_and_tax(BASKET), amounts("POT", 1, 0)
        kept = whole - pot - pot_tax
        await check(erp, mistaxed, Books(whole, BASKET, "Main 1", kept, tax - pot_tax, kept))


@pytest.mark.parametrize("erp_class", MOCK_ERPS, ids=name_of)
async def test_edits_and_late_money_are_booked_once(erp_class, tmp_path):
    async with trading(ShopifyStore, erp_class, tmp_path) as (shop, erp, template):
        # The ERP's tax on this basket is a cent above the shop's.
        basket = {"POT": 1, "CUP/S": 4}
        reduced, extended, pending, late = (shop.place(basket, discount=6) for _ in range(4))
        for number in (reduced, extended, pending):
            shop.pay(number)
        shop.correct(reduced, "POT", -1)
        shop.refund_amount(reduced, sum(amounts("POT", 1, 6)))
        shop.correct(extended, "TEA", 1)
        shop.refund_unit(pending, "POT")
        shop.order(pending)["refunds"][0]["transactions"][0]["status"] = "PENDING"
        shop.total_up(shop.order(pending))
        await template.run("take-orders")
        await erp.ship(late)
        shop.pay(late)
        await template.run("take-orders")

        whole, tax = total_and_tax(basket, 6)
        less, more = total_and_tax({"CUP/S": 4}, 6)[0], basket | {"TEA": 1}
        await check(erp, reduced, Books(less, {"CUP/S": 4}, "Main 1", received=less))
        await check(erp, extended, Books(total_and_tax(more, 6)[0], more, "Main 1", received=whole))
        await check(erp, pending, Books(whole, basket, "Main 1", received=whole))
        await check(erp, late, Books(whole, basket, "Main 1", whole, tax, whole))
        assert (await erp.books(late)).tax == tax + Decimal("0.01")
        await template.run("check-totals", quiet_minutes=0)


async def test_business_central_completes_an_order_after_a_refused_line(tmp_path):
    async with trading(ShopifyStore, Company, tmp_path) as (shop, erp, template):
        number, other = shop.place(BASKET), shop.place({"TEA": 1})
        (pot,) = (one for one in erp.tables["items"] if one["number"] == "POT")
        pot["blocked"] = True
        (error,) = await template.errors_of("take-orders")
        assert "The item is blocked" in error
        await check(erp, other, Books(total_and_tax({"TEA": 1})[0], {"TEA": 1}, "Main 1"))
        pot["blocked"] = False
        template.forget_cursors()
        await template.run("take-orders")
        await check(erp, number, Books(total_and_tax(BASKET)[0], BASKET, "Main 1"))
