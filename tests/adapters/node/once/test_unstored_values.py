"""A record of which the application has changed a value fails, and is not created again."""

import json

import pytest
import yaml

from tests.connectors.profiles import desk
from tests.fakes.billing import open_billing
from tests.generated.operator.targets import repository

UNKEYED = desk.DESK.replace("    idempotency_key: {query: request, format: uuid}\n", "")
SHORTENED = {"ticket": {"id": 7, "subject": "Lamp"}}
STEPS = """
- {id: read, type: sql.query, connection: db, statement: %s}
- {id: add, type: app.tickets.create, connection: app, values: {subject: Lamp shade}, %s}
- {id: mark, type: sql.upsert, connection: db, table: marks, match: id}
"""
UNMARKED = "SELECT id FROM invoices WHERE id = 1 AND id NOT IN (SELECT id FROM marks)"


@pytest.mark.parametrize("then", ["repair", "run"])
@pytest.mark.parametrize("is_keyed", [False, True])
async def test_neither_a_repair_nor_a_later_run_creates_it_again(tmp_path, is_keyed, then):
    key = "effect_key: $string(id)" if is_keyed else "once_per: {invoice: id}"
    process = {"molecule": 2, "process": "job", "trigger": {"type": "manual"}}
    process["steps"] = yaml.safe_load(STEPS % (json.dumps(UNMARKED), key))
    async with open_billing(tmp_path) as billing, desk.serving(SHORTENED, SHORTENED) as server:
        connections = {"db": billing.connections["db"], "app": ("http", {"base_url": server.url})}
        profile = desk.DESK if is_keyed else UNKEYED
        await billing.node.apply(
            repository([process], connections) | {"connectors/app.yaml": profile}
        )
        await billing.run(state="FAILED")
        assert billing.rows("marks") == [(1, None)] * is_keyed
        if then == "repair":
            await billing.repair()
        else:
            await billing.run(state="COMPLETED" if is_keyed else "IN_DOUBT")
        assert len(server.requests) == 1
