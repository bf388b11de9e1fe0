"""Run the template's processes for one shop and one ERP."""

import json
import time
import uuid
from datetime import date, timedelta
from decimal import ROUND_HALF_UP, Decimal

import yaml

from molecule.definition import package
from molecule.design import order_to_cash
from tests.applications.added_profile import AddedProfile, sign_in
from tests.fakes.load_history import LoadHistory
from tests.unit.rehearsal.case_runner import REGISTRY

PRICES = {"TEA": "4.99", "POT": "33.33", "CUP/S": "7.77", "CUP/L": "7.77"}
STOCK = 500


def percent_of(sku):
    return 7 if sku == "TEA" else 19


def cents(amount):
    return Decimal(str(amount)).quantize(Decimal("0.01"), ROUND_HALF_UP)


class Template:
    """Each application is a peer with its `name`, its `values` and its column of each table."""

    def __init__(self, shop, erp):
        self._profiles = [AddedProfile(one.name, one) for one in (shop, erp)]
        values = shop.values | erp.values
        files = order_to_cash.render(
            (order_to_cash.part("shop", shop.name), order_to_cash.part("erp", erp.name)),
            environment="test",
            first_day=date.today() - timedelta(days=2),  # noqa: DTZ011
            values=values,
            rows={
                "taxes": [(shop.taxes[one], erp.taxes[one]) for one in (7, 19)],
                "payment-methods": [(shop.method, erp.method)],
            },
        )
        settings = yaml.safe_load(files["environments/test.yaml"])
        settings["connections"] = {one.name: one.environment for one in self._profiles}
        files["environments/test.yaml"] = json.dumps(settings)
        for one in self._profiles:
            files |= one.files
        built = package.build({k: v.encode() for k, v in files.items()}, "test", REGISTRY)
        assert not built.findings, [str(one) for one in built.findings]
        self._processes = {
            one.process: package.open_package(one.package, built.environment_settings, REGISTRY)
            for one in built.versions
            if one.process in order_to_cash.processes()
        }
        self.forget_cursors()

    def forget_cursors(self):
        """Make the next runs read all orders again, as repairs would."""
        self._histories = {name: LoadHistory() for name in self._processes}

    async def errors_of(self, process, **document):
        """Run a process, and return the errors of the execution and of its dead letters."""
        load = self._histories[process].load(self._processes[process], {}, document)
        load.execution = f"e{uuid.uuid4().hex}"
        load.now_ms = load.submitted_at_ms = time.time_ns() // 1_000_000
        sign_in(load, *self._profiles)
        outcome = await load.outcome()
        assert not outcome.caught_errors or outcome.dead_letters or outcome.error, load.warnings
        self.dead_letters = [document.value for document, *_ in outcome.dead_letters]
        return [error for *_, error in outcome.dead_letters] or [*filter(None, [outcome.error])]

    async def run(self, process, **document):
        errors = await self.errors_of(process, **document)
        assert errors == []
