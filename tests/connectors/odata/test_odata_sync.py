"""OData as a side of a sync, against mock-sap and scripted responses."""

import json

import httpx2
import pytest
from aiohttp import web

from molecule.component.sync.declaration import SideDeclaration
from molecule.component.sync.readers import ValueSource
from molecule.component.sync.sides import SyncWrite
from molecule.connectors.odata import multipart
from molecule.connectors.odata.sync_keys import EntityKeys
from molecule.expression.expression import compile_one
from molecule.expression.names import Names
from molecule.model.sync.links import State, WriteKind
from molecule.sdk.testing import installed_components
from tests.connectors.odata_servers import connected, fake_service, mock_sap
from tests.fakes.synced_application import ApplicationSync

pytestmark = pytest.mark.server
V2 = "/sap/opu/odata/sap/API_BUSINESS_PARTNER_SRV"
V4 = "/sap/opu/odata4/sap/api_businesspartner/srvd_a2x/sap/api_businesspartner/0001"
NAME = "OrganizationBPName1"


class Erp:
    """An employee's access to the business partners."""

    def __init__(self, http, client):
        self.http, self.client = http, client
        token = http.get("/", headers={"X-CSRF-Token": "Fetch"}).headers["X-CSRF-Token"]
        http.headers.update({"X-CSRF-Token": token, "If-Match": "*"})

    def sync(self, more):
        entity_set = "A_BusinessPartner" if self.client.version == 2 else "BusinessPartner"
        settings = f"{{entity_set: {entity_set}, key: BusinessPartner, {more}}}"
        return ApplicationSync(self.client, settings, code="SearchTerm1", name=NAME)

    def column(self, name=NAME):
        return [row[name] for row in self.http.get("/BusinessPartner").json()["value"]]

    def add(self, code, name):
        response = self.http.post("/BusinessPartner", json={"SearchTerm1": code, NAME: name})
        return response.json()["BusinessPartner"]

    def rename(self, key, name):
        self.http.patch(f"/BusinessPartner('{key}')", json={NAME: name}).raise_for_status()

    def remove(self, key):
        self.http.delete(f"/BusinessPartner('{key}')").raise_for_status()


@pytest.fixture(scope="module")
def origin():
    with mock_sap() as address:
        yield address


@pytest.fixture(params=[(V2, "v2"), (V4, "v4")], ids=["v2", "v4"])
async def erp(request, origin):
    root, version = request.param
    with httpx2.Client(base_url=origin + V4, auth=("user", "secret"), trust_env=False) as http:
        async with connected(origin + root, version) as client:
            erp = Erp(http, client)
            for key in erp.column("BusinessPartner"):
                erp.remove(key)
            yield erp


@pytest.mark.parametrize(
    "changes", ["delta: true", "changed: LastChangeDate, types: {LastChangeDate: DateTime}"]
)
async def test_records_are_matched_and_written_in_batches(erp, changes):
    sync, first = erp.sync(changes), erp.add("o'0", "N0")
    keys = [sync.table.add(code=f"o'{n}", name=f"N{n}") for n in range(10)]
    assert await sync.calls_of_poll() <= 7
    assert erp.column() == sync.table.column("name")
    for key in keys:
        sync.table.edit(key, name=f"M{key}")
    assert await sync.calls_of_poll() <= 1 + 3
    assert erp.column() == [f"M{key}" for key in keys]
    erp.rename(first, "Theirs")
    sync.table.remove(2)
    await sync.poll()
    assert erp.column()[:2] == sync.table.column("name")[:2] == ["Theirs", "M3"]
    erp.remove(first)
    await (sync.poll() if "delta" in changes else sync.scan())
    assert list(sync.table.rows) == keys[2:]
    assert await sync.calls_of_poll() == 1


@pytest.mark.parametrize("batch", ["true", "false"])
async def test_a_concurrent_edit_and_a_refusal_concern_only_their_records(erp, batch):
    sync, keys = erp.sync(f"page_size: 2, batch: {batch}"), [erp.add(n, n) for n in "abc"]
    await sync.poll()
    for key, name in enumerate(("Ours", "N" * 41, "New"), 1):
        sync.table.edit(key, name=name)
    sync.before_write = lambda: erp.rename(keys[0], "Theirs")
    await sync.poll()
    assert erp.column() == ["Theirs", "b", "New"]
    assert await sync.counts() == {State.CONFLICT: 1, State.REFUSED: 1, State.AGREED: 1}


async def test_a_lost_response_doubles_nothing(erp):
    sync = erp.sync("delta: true")
    assert {NAME, "SearchTerm1"} < await sync.side.field_names()
    for code in "ab":
        sync.table.add(code=code, name=code)
    sync.loses_response = True
    await sync.poll(2)
    assert (erp.column(), await sync.counts()) == (["a", "b"], {State.AGREED: 2})


@pytest.fixture
async def fake():
    async with fake_service() as service:
        settings = "{entity_set: Items, key: id, delta: true}"
        service.side = ApplicationSync(service.client, settings, code="code").side
        yield service


@pytest.mark.parametrize("status", [200, 403, 404])
async def test_a_web_page_is_not_a_deletion(fake, status):
    fake.responses.append(web.Response(status=status, text="<html>Closed</html>"))
    (error,) = await fake.side.get([1])
    assert error.error_code == ("not_odata" if status == 200 else f"http_{status}")


async def test_a_batch_continues_where_the_service_stopped(fake):
    part = b"Content-Type: application/http\r\n\r\nHTTP/1.1 404 Not Found\r\n\r\n"
    content_type, body = multipart.join([part], "batch")
    fake.responses.append(web.Response(body=body, headers={"Content-Type": content_type}))
    fake.respond({"id": 2, "code": "b"})
    assert await fake.side.get([1, 2]) == [None, (2, {"id": 2, "code": "b"}, None)]


async def test_an_expired_delta_link_lists_everything(fake):
    fake.respond({}, 410)
    fake.respond({"value": [{"id": 1, "code": "a"}], "@odata.deltaLink": "Items?t=2"})
    page = await fake.side.list_page("/Items?t=1", None)
    assert ([one.id for one in page.records], page.cursor) == ([1], "/Items?t=2")


def test_a_composite_key_survives_its_address():
    keys = EntityKeys("Items", ("Order", "Line"), {})
    record_id = keys.id_of({"Order": "o'(1),x=", "Line": 2})
    assert keys.id_at(keys.path(record_id, 4)) == record_id


async def test_a_mapping_calculates_with_the_decimals_in_types():
    async with fake_service() as service:
        settings = "{entity_set: Items, key: id, types: {net: Decimal, limit: Decimal}}"
        side = ApplicationSync(service.client, settings, code="code").side
    declared = SideDeclaration(None, None, {})
    declared.learn(side.field_traits)
    expression = compile_one("[net * 3, net > limit]", installed_components().expressions)
    read = ValueSource(expression=expression).bind(Names(), declared.types)
    assert read({"net": "19.99", "limit": "5.00"}) == [59.97, True]


async def test_a_write_to_version_2_takes_its_decimals_from_the_metadata():
    metadata = """<Edmx Version="1.0" xmlns="urn:edmx"><DataServices><Schema Namespace="S">
        <EntityType Name="Item"><Property Name="id" Type="Edm.Int32"/>
        <Property Name="net" Type="Edm.Decimal"/><Property Name="size" Type="Edm.Int32"/>
        </EntityType><EntityContainer><EntitySet Name="Items" EntityType="S.Item"/>
        </EntityContainer></Schema></DataServices></Edmx>"""
    async with fake_service("v2") as service:
        side = ApplicationSync(service.client, "{entity_set: Items, key: id}", code="id").side
        service.responses.append(web.Response(text=metadata))
        assert await side.field_names() == {"id", "net", "size"}
        for _ in range(2):  # The client may first ask for a CSRF token.
            service.respond({"d": {"id": 1}}, headers={"X-CSRF-Token": "t"})
        await side.write([SyncWrite(WriteKind.CREATE, {"net": 19.9, "size": 2})])
    assert json.loads(service.bodies[-1]) == {"net": "19.9", "size": 2}
