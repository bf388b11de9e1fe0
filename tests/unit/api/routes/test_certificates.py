"""`/certificates` and the certificate of the port that answers."""

import httpx2

from molecule.api.application import build
from molecule.config import Limits
from tests.fakes.gateway_service import TOKEN, FakeGatewayService


async def test_reading_certificates_makes_the_gateway_reload_its_own() -> None:
    taken: list[bool] = []
    node_client = FakeGatewayService()
    node_client.resources["certificates"] = {}
    app = build(node_client, Limits(), take_certificate=lambda: taken.append(True))
    transport = httpx2.ASGITransport(app=app)
    async with httpx2.AsyncClient(transport=transport, base_url="https://gateway.test") as client:
        auth = {"authorization": f"Bearer {TOKEN}"}
        assert (await client.get("/api/v1/cluster", headers=auth)).status_code
        assert not taken
        await client.get("/api/v1/certificates", headers=auth)
    assert taken
