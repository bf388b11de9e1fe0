"""With `metrics_require_token`, the gateway serves metrics only after the node has agreed."""

import httpx2
import pytest

from molecule.api.application import build
from molecule.model.errors import Forbidden, Unavailable


@pytest.mark.parametrize(
    ("error", "status"), [(None, 200), (Forbidden("no"), 403), (Unavailable("down"), 503)]
)
async def test_metrics_need_a_checked_token(node_client, limits, error, status):
    node_client.resources["metrics"], node_client.down = {"text": ""}, error
    transport = httpx2.ASGITransport(app=build(node_client, limits, metrics_require_token=True))
    async with httpx2.AsyncClient(transport=transport, base_url="https://gateway.test") as http:
        response = await http.get("/metrics")
    assert response.status_code == status
    assert node_client.calls[-1].query["authorize"]
