"""A declared API behaves the same at its own cluster and through a hub."""

import json
from types import SimpleNamespace

import pytest
import pytest_asyncio

from tests.cluster.hybrid.test_requests import ENVIRONMENT

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

_LOOKUP = """molecule: 2
process: open-api-NAME
options: {durability: NAME, timeout: 20s}
trigger:
  type: http.listen
  method: GET
  path: /NAME/{id}
  parameters: {id: integer}
  responses: {200: customer}
  via_hub: true
steps:
  - {id: exists, type: filter, if: $trigger.path.id > 0}
  - {id: build, type: map, to: {client: $trigger.caller.client, orders: "[1..$trigger.path.id]"}}
"""
_ECHO = """molecule: 2
process: open-api-xml
trigger: {type: http.listen, path: /xml, schema: customer, responses: {201: customer},
  response_format: xml, via_hub: true}
steps: [{id: add, type: map, to: {orders: $sum(orders)}}]
"""
_BROKEN = """molecule: 2
process: open-api-broken
trigger: {type: http.listen, method: GET, path: /broken, result: one, via_hub: true}
steps: [{id: build, type: map, to: {n: $number("x")}, on_error: dead_letter}]
"""
KINDS = ("durable", "volatile")
FILES = {
    **{f"processes/open-api-{kind}.yaml": _LOOKUP.replace("NAME", kind) for kind in KINDS},
    "processes/open-api-xml.yaml": _ECHO,
    "processes/open-api-broken.yaml": _BROKEN,
    "schemas/customer.yaml": "xml: {record: C}\nfields: {client: text, orders: {items: integer}}",
    f"environments/{ENVIRONMENT}.yaml": json.dumps(
        {
            "environment": ENVIRONMENT,
            "triggers": {f"open-api-{name}": "on" for name in (*KINDS, "xml", "broken")},
        }
    ),
}


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def east(hybrid):
    await hybrid.sites["east"].deployed(FILES, ENVIRONMENT)
    return hybrid.sites["east"]


async def new_client(cluster, name, **fields):
    body = {"name": name, "role": "webhook.caller", "environment": ENVIRONMENT, **fields}
    token = (await cluster.post("/api/v1/tokens", body)).json()["token"]
    return {"authorization": f"Bearer {token}"}


@pytest.fixture(params=["", "hub:"])
def api(request, hybrid, east):
    cluster, prefix = (hybrid.hub, "/sites/east") if request.param else (east, "")

    def call(path, headers=None, method="GET", **options):
        url = f"{prefix}/in/{ENVIRONMENT}/{path}"
        return cluster.request(method, url, headers=headers, **options)

    return SimpleNamespace(cluster=cluster, call=call, via=request.param)


@pytest.mark.parametrize("kind", KINDS)
async def test_a_client_looks_up_within_its_scope_and_quota(api, kind):
    client = await new_client(
        api.cluster, kind, process=f"open-api-{kind}", rate=3, rate_per_ms=10**8
    )
    bad = await api.call(f"{kind}/abc", client)
    assert (bad.status_code, bad.json()["in"], bad.json()["field"]) == (400, "path", "id")
    assert "molecule-execution" not in bad.headers
    for count in (1, 30_000):
        assert (await api.call(f"{kind}/{count}", client)).json() == {
            "client": f"{api.via}token:{kind}",
            "orders": list(range(1, count + 1)),
        }
    assert (await api.call(f"{kind}/0", client)).status_code == 404
    over = await api.call(f"{kind}/1", client)
    assert (over.status_code, int(over.headers["retry-after"]) > 1000) == (429, True)
    assert (await api.call("xml", client, "POST", json={})).status_code == 403
    assert (await api.call(f"{kind}/1")).status_code == 200


async def test_a_client_cannot_get_another_clients_response_by_its_key(api):
    key = {"idempotency-key": f"{api.via}shared"}
    one, other = [await new_client(api.cluster, name) | key for name in ("one", "other")]
    first = await api.call("durable/2", one)
    assert (await api.call("durable/2", other)).json()["code"] == "key_conflict"
    assert (await api.call("durable/2", one)).json() == first.json()


async def test_a_record_that_became_a_dead_letter_is_not_reported_as_missing(api):
    response = await api.call("broken")
    assert (response.status_code, response.json()["code"]) == (502, "invalid_response")


async def test_xml_is_read_and_written_by_the_schema(api):
    body = b"<C><orders>2</orders><orders>03</orders></C>"
    response = await api.call("xml", {"content-type": "application/xml"}, "POST", content=body)
    assert (response.status_code, response.headers["content-type"]) == (201, "application/xml")
    assert "<C><orders>5</orders></C>" in "".join(response.text.split())


async def test_the_description_has_only_the_listeners_that_the_client_may_call(east):
    client = await new_client(east, "reader", process="open-api-durable")
    grant = {"subject": "token:reader", "role": "webhook.caller", "process": "open-api-xml"}
    await east.post("/api/v1/grants", {**grant, "environment": ENVIRONMENT})
    path = f"/api/v1/environments/{ENVIRONMENT}/openapi?via_site=east"
    document = (await east.request("GET", path, headers=client)).json()
    assert list(document["paths"]) == ["/durable/{id}", "/xml"]
    assert document["servers"] == [{"url": f"/sites/east/in/{ENVIRONMENT}"}]
    customer = document["components"]["schemas"]["open-api-durable.customer"]
    assert list(customer["properties"]) == ["client", "orders"]
    stranger = await new_client(east, "stranger", environment="elsewhere")
    assert (await east.request("GET", path, headers=stranger)).status_code == 403
