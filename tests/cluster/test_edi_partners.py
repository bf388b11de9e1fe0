"""One AS2 port, one process and one transport serve several trading partners."""

import json
from functools import partial

from molecule.cli.client.polling import poll_until
from molecule.model.errors import StepError
from tests.cluster.polling import retry_until_success
from tests.connectors.as2.identities import make_identity
from tests.connectors.as2.stations import station, url_of
from tests.connectors.edi.test_edi_schemas import ORDER, orders
from tests.ports import free_ports

ENVIRONMENT = "partners"
PROCESSES = {
    "confirm-orders": """
trigger: {type: as2.listen, connection: as2-idle, more_connections: as2-*}
steps:
  - {id: in, type: edi.receive, connection: edi-idle, more_connections: edi-*, schema: x12-850}
  - id: out
    type: edi.send
    connection: edi-idle
    more_connections: edi-*
    schema: x12-855
    content: {order_number: "${number}", order_date: "${date}", lines: "${lines}"}
""",
    "deliver-edi": """
trigger: {type: manual}
steps: [{id: send, type: as2.send, connection: as2-idle, more_connections: as2-*}]
""",
}


def files(port, urls, trigger):
    result = {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\nowner: tests{text}"
        for name, text in PROCESSES.items()
    }
    addresses = {}
    for name, url in urls.items():
        ids = {"local_id": "SHOP", "partner_id": name.upper()}
        edi = {"standard": "x12", "transport": "deliver-edi", "transport_connection": f"as2-{name}"}
        for kind, options in {"as2": ids, "edi": ids | edi}.items():
            connection = {"connection": f"{kind}-{name}", "connector": kind, "options": options}
            result[f"connections/{kind}-{name}.yaml"] = json.dumps(connection)
        keys = {"identity": "shop", "partner_certificate": name}
        addresses[f"as2-{name}"] = {"listen": f"127.0.0.1:{port}", "base_url": url, **keys}
    settings = {"connections": addresses, "triggers": {"confirm-orders": trigger}}
    text = json.dumps({"environment": ENVIRONMENT, **settings})
    return result | {f"environments/{ENVIRONMENT}.yaml": text}


async def test_each_partner_gets_its_own_replies_although_others_are_misconfigured(cluster):
    port, closed = free_ports(2)
    secrets = {name: make_identity(name.upper()).certificate for name in ("acme", "bolt")}
    secrets |= {"shop": make_identity("SHOP").pem, "idle": secrets["acme"], "bad": "not a PEM file"}
    for name, value in secrets.items():
        path = f"/api/v1/credentials/{ENVIRONMENT}/{name}"
        await retry_until_success(partial(cluster.put, path, {"value": value}))

    async def first_order():
        try:
            return await acme.send(orders(ORDER))
        except StepError:
            return None

    async def replies():
        received = [each.cluster.values() for each in (acme, bolt)]
        return received if all(len(each) == 2 for each in received) else None

    async with (
        station("ACME", base_url=url_of(port)) as acme,
        station("BOLT", base_url=url_of(port)) as bolt,
    ):
        urls = {"acme": acme.url, "bolt": bolt.url}
        urls |= dict.fromkeys(("idle", "bad", "unset"), url_of(closed))
        await cluster.deployed(files(port, urls, "on"), ENVIRONMENT)
        try:
            await poll_until(first_order, what="the listener", within_s=120)
            await bolt.send(orders(ORDER, number=8), "in another's name")
            await bolt.send(orders("", ORDER.replace("0047", "0048"), sender="BOLT"))
            await poll_until(replies, what="a 997 and an 855 for each partner", within_s=120)
            await cluster.quiet("confirm-orders")
            await cluster.quiet("deliver-edi")
            to_acme, to_bolt = (b"".join(each).decode() for each in await replies())
        finally:
            await cluster.deployed(files(port, urls, "off"), ENVIRONMENT)
    assert "BAK*00*AD*0047*20260301~PO1*1*2*EA*9.9**VP*00417~CTT*1~" in to_acme
    assert "BAK*00*AD*0048*" in to_bolt
    assert "AK9*P*2*2*1~" in to_bolt
