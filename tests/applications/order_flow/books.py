"""The facts that an ERP holds about one of the shop's orders."""

from collections import Counter, defaultdict
from dataclasses import dataclass, field
from decimal import Decimal

from tests.applications.order_flow.template import PRICES, cents


@dataclass
class Books:
    ordered: Decimal = Decimal(0)
    """The total of the sales order, or 0 if it is cancelled."""
    quantities: dict[str, int] = field(default_factory=dict)
    street: str | None = None
    billed: Decimal = Decimal(0)
    """The invoices less the credit notes."""
    tax: Decimal = Decimal(0)
    """The tax in `billed`."""
    received: Decimal = Decimal(0)
    """The payments less the refunds."""


def quantities_of(pairs):
    counted = Counter()
    for sku, quantity in pairs:
        counted[sku] += quantity
    return {sku: quantity for sku, quantity in counted.items() if quantity and sku in PRICES}


def tax_by_rate(pairs):
    """Round the tax once for each rate, which can differ from the shop's sum over its lines."""
    bases = defaultdict(Decimal)
    for percent, net in pairs:
        bases[percent] += net
    return sum(cents(base * percent / 100) for percent, base in bases.items())
