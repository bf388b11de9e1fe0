"""A connection that cannot work fails its step, and sets no row aside."""

import json
import ssl

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from molecule.rpc.pki import certificates
from tests.fakes.loads import Load

STEPS = (
    "steps: [{id: rows, type: split, path: rows}, {id: put, type: http.request, connection: api, "
    "method: PUT, path: '/${id}', on_error: dead_letter, retry: {max: 0}}]"
)
BEARER = {"auth": {"type": "bearer"}, "credential": "env:WORD"}


async def put(refused, settings, tls=None):
    async def answer(request):
        return web.Response(status=401 if request.path in refused else 204)

    server = RawTestServer(answer)
    await server.start_server(ssl=tls)
    try:
        api = json.dumps({"base_url": str(server.make_url("/")), **settings})
        rows = {"rows": [{"id": number} for number in range(3)]}
        return await Load(STEPS, {"api": ("http", api)}, rows).outcome()
    finally:
        await server.close()


@pytest.mark.parametrize(
    ("refused", "settings", "set_aside"),
    [(["/0", "/1", "/2"], BEARER, 0), (["/1"], BEARER, 1), (["/0"], {}, 1)],
    ids=["never worked", "has worked", "no credential"],
)
async def test_a_401_concerns_a_row_unless_the_credential_is_unproven(refused, settings, set_aside):
    outcome = await put(refused, settings)
    assert (len(outcome.dead_letters), "401" in outcome.error) == (set_aside, not set_aside)


async def test_an_untrusted_certificate_fails_the_step(tmp_path):
    issued = certificates.issue_node(certificates.create_authority("ca"), cluster="c", node="n")
    certificates.write(issued, tmp_path / "server.pem", tmp_path / "server.key")
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(tmp_path / "server.pem", tmp_path / "server.key")
    outcome = await put([], {}, tls)
    assert (len(outcome.dead_letters), "TLS" in outcome.error) == (0, True)
