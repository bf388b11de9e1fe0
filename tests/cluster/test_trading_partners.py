"""Trading partners on real nodes, with a transport that loops back to the other side."""

import json

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")


def files():
    result = {"environments/trade.yaml": {"environment": "trade"}}
    steps = {"edi-order": {"type": "edi.send", "connection": "acme"}}
    for local, partner in (("shop", "acme"), ("acme", "shop")):
        ids = {"local_id": local, "partner_id": partner}
        options = {"standard": "x12", "transport": f"edi-at-{partner}", **ids}
        result[f"connections/{partner}.yaml"] = {
            "connection": partner,
            "connector": "edi",
            "options": options,
        }
        steps[f"edi-at-{local}"] = {"type": "edi.receive", "connection": partner}
    for name, step in steps.items():
        check = {"id": "check", "type": "assert", "that": '$properties.control_number = "1"'}
        result[f"processes/{name}.yaml"] = {
            "molecule": 2,
            "process": name,
            "trigger": {"type": "manual"},
            "steps": [*([] if name == "edi-order" else [check]), {"id": "edi", **step}],
        }
    return {path: json.dumps(content) for path, content in result.items()}


async def test_an_order_is_delivered_and_its_997_is_matched(cluster):
    await cluster.deployed(files(), "trade")
    order = {"message": {"e1": "850"}, "segments": [{"tag": "BEG", "e3": "PO-1"}]}
    body = {"process": "edi-order", "environment": "trade", "input": order}
    await retry_until_success(lambda: cluster.post("/api/v1/executions", body, key="edi-order"))

    async def accepted():
        items = (await cluster.read("partners/trade/acme", state="accepted"))["items"]
        return items if len(items) == 2 else None

    exchanges = await poll_until(accepted, what="the 997", within_s=120)
    assert {each["direction"]: each["types"] for each in exchanges} == {
        "sent": "850",
        "received": "997",
    }
    await cluster.quiet("edi-at-shop")
