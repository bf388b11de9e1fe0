"""Single sign-on and listener authentication on three real nodes, with a real OIDC provider."""

import asyncio
import json
import ssl
import sys
from datetime import UTC, datetime, timedelta

import httpx2
import pytest
import pytest_asyncio
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from molecule.client import context_file
from molecule.rpc.pki import certificates
from tests.cluster.cluster import Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.connectors import oidc_server

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="session")]

PARTNER_CA = certificates.create_authority("partners")
LISTENER = """molecule: 2
process: {name}
trigger: {{type: http.listen, path: /{name}, auth: {auth}}}
steps:
  - {{id: reply, type: map, to: {{ok: true}}}}
"""
LISTENERS = {"orders": "oidc", "refunds": "oidc", "parcels": "mtls", "plain": "token"}


class SingleSignOnCluster(Cluster):
    """Every node uses the provider. `n1` and `n2` trust the partners' CA and the cluster's own."""

    def __init__(self, folder, provider):
        super().__init__(folder)
        self.provider = provider

    def opened(self, place):
        (place.folder / "clients.pem").write_bytes(
            PARTNER_CA.certificate_pem + place.ca.read_bytes()
        )
        for node in place.nodes:
            settings = yaml.safe_load(node.config.read_text())
            settings["oidc"] = self.provider.settings().model_dump(mode="json")
            if node.id != "n3":
                settings["client_ca"] = "../clients.pem"
            node.config.write_text(yaml.safe_dump(settings))
        return super().opened(place)

    async def apply(self):
        files = {
            f"processes/{name}.yaml": LISTENER.format(name=name, auth=auth)
            for name, auth in LISTENERS.items()
        }
        environment = {"environment": "prod", "triggers": dict.fromkeys(LISTENERS, "on")}
        await self.deployed({**files, "environments/prod.yaml": json.dumps(environment)}, "prod")

    def client(self, *, bearer="", certificate=(), at="n1"):
        """Return a client that has only these credentials."""
        tls = ssl.create_default_context(cafile=self.local.files.ca)
        tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
        if certificate:
            tls.load_cert_chain(*certificate)
        headers = {"authorization": f"Bearer {bearer}"} if bearer else {}
        url = self.place(at).url
        return httpx2.AsyncClient(
            base_url=url, verify=tls, headers=headers, trust_env=False, timeout=90
        )

    async def call(self, path, **credentials):
        async with self.client(**credentials) as client:
            if path.startswith("/in/"):
                return await client.post(path, json={})
            return await client.get(f"/api/v1/{path}")

    async def grant(self, subject, role, process="*", *, path="/api/v1/grants"):
        body = {"subject": subject, "role": role, "environment": "prod", "process": process}
        await retry_until_success(lambda: self.post(path, body, at="n1"))

    async def browser_sign_in(self, browser, user, **query):
        """Start a sign-in on `n1`, and return the response to its callback on `n2`."""
        started = await browser.get("/api/v1/auth/oidc/login", params=query)
        assert started.status_code == 303, started.text
        response = await self.provider.sign_in(started.headers["location"], user)
        callback = f"{self.place('n2').url}/api/v1/auth/oidc/callback"
        return await browser.get(callback, params={**response, "session_state": "ignored"})


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def sso(tmp_path_factory):
    async with (
        oidc_server.running() as provider,
        SingleSignOnCluster(tmp_path_factory.mktemp("sso"), provider) as cluster,
    ):
        yield cluster


def client_certificate(folder, name, authority=PARTNER_CA):
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC)
    certificate = x509.CertificateBuilder(
        issuer_name=x509.load_pem_x509_certificate(authority.certificate_pem).subject,
        subject_name=x509.Name.from_rfc4514_string(f"CN={name}"),
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=now - timedelta(hours=1),
        not_valid_after=now + timedelta(hours=1),
    ).sign(serialization.load_pem_private_key(authority.key_pem, None), hashes.SHA256())
    pem = serialization.Encoding.PEM
    path = folder / f"{certificate.serial_number}.pem"
    private = key.private_bytes(
        pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    path.write_bytes(certificate.public_bytes(pem) + private)
    return (path,)


def assert_refused(response, status, reason):
    assert response.status_code == status, response.text
    assert reason in response.json()["detail"]


async def test_the_first_admin_signs_in_and_gives_a_group_access(sso):
    async with sso.client() as anna, sso.client() as ben:
        assert_refused(await sso.browser_sign_in(ben, "ben"), 403, "user:ben has no access")
        assert (await ben.get("/api/v1/processes")).status_code == 401

        csrf = {
            "molecule-csrf-token": (await sso.browser_sign_in(anna, "anna")).json()["csrf_token"]
        }
        grant = {"subject": "group:support", "role": "viewer", "environment": "prod"}
        (await anna.post("/api/v1/grants", json=grant, headers=csrf)).raise_for_status()

        returned = await sso.browser_sign_in(ben, "ben", next="/a.b?c=d%20e")
        assert (returned.status_code, returned.headers["location"]) == (303, "/a.b?c=d%20e")
        assert list(ben.cookies) == ["__Host-molecule-session"]
        assert len((await ben.get("/api/v1/processes")).json()["items"]) == len(LISTENERS)
        assert_refused(await ben.get("/api/v1/users"), 403, "user.list")

    async def sign_ins():
        records = (await sso.read("audit", action="session.sign_in"))["items"]
        seen = {(record["actor"], record["outcome"]) for record in records}
        return seen if ("user:ben", "denied") in seen else None

    recorded = await wait_for(sign_ins, "the audit record of the refusal", 30, lambda: "")
    assert {("user:anna", "succeeded"), ("user:ben", "succeeded")} <= recorded


async def test_a_sign_in_stays_on_this_cluster_and_in_its_browser(sso):
    async with sso.client() as browser, sso.client() as other:
        for target in ("https://example.com", "//example.com", "/\\example.com", "/\t/example.com"):
            response = await browser.get("/api/v1/auth/oidc/login", params={"next": target})
            assert_refused(response, 400, "next must be a path")
        started = await browser.get("/api/v1/auth/oidc/login")
        query = await sso.provider.sign_in(started.headers["location"], "anna")
        response = await other.get("/api/v1/auth/oidc/callback", params=query)
        assert_refused(response, 401, "another browser")


async def test_a_refused_browser_gets_a_page_with_the_cause_and_a_way_back(sso):
    async with sso.client() as browser:
        started = await browser.get("/api/v1/auth/oidc/login", params={"next": "/failures"})
        query = await sso.provider.sign_in(started.headers["location"], "anna")
        query |= {"error": "access_denied", "error_description": "<b>not assigned</b>"}
        url = "/api/v1/auth/oidc/callback"
        page = await browser.get(url, params=query, headers={"accept": "text/html"})
        assert_refused(await browser.get(url, params=query), page.status_code, "not assigned")
    assert page.headers["content-type"].startswith("text/html")
    assert "&lt;b&gt;not assigned" in page.text
    assert '<a href="/failures">Back to sign-in</a>' in page.text


async def test_the_name_of_a_local_user_cannot_be_used(sso):
    user = {"name": "dora", "password": "correct horse battery", "role": "admin"}
    (await sso.post("/api/v1/users", user, at="n1")).raise_for_status()
    async with sso.client() as browser:
        assert_refused(await sso.browser_sign_in(browser, "dora"), 403, "name of a local user")
    response = await sso.call("users", bearer=sso.provider.signed_token("dora"))
    assert_refused(response, 403, "name of a local user")


async def test_the_command_line_signs_in_with_a_device_code(sso, tmp_path):
    context = tmp_path / "context.json"
    command = ["login", "--oidc", "--url", sso.place("n3").url, "--ca", str(sso.local.files.ca)]
    login = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", *command, "--context", str(context), "-o", "json"),
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
    )
    try:
        async with asyncio.timeout(120):
            line = (await login.stderr.readline()).decode()
            assert line.startswith("open https://"), line
            await sso.provider.sign_in(line.split()[1], "anna")
            printed, errors = await login.communicate()
    finally:
        if login.returncode is None:
            login.kill()
            await login.communicate()
    assert login.returncode == 0, errors
    assert b"mol_session_" not in printed + errors
    caller = await sso.call("auth/whoami", bearer=context_file.load(context).token())
    assert caller.json()["subject"] == "user:anna"


async def test_an_oidc_listener_needs_a_token_with_a_grant(sso):
    token = await sso.provider.service_token()
    assert_refused(await sso.call("/in/prod/orders", bearer=token), 403, "has no access")
    await sso.grant("group:partners", "launcher", "orders")
    response = await sso.call("/in/prod/orders", bearer=token)
    assert (response.status_code, response.json()) == (200, [{"ok": True}])
    assert_refused(await sso.call("/in/prod/refunds", bearer=token), 403, "execution.submit")
    for other in ("", sso.local.files.token):
        assert_refused(await sso.call("/in/prod/orders", bearer=other), 401, "requires a JWT")
    expired = sso.provider.signed_token("shop", exp=1)
    assert_refused(await sso.call("/in/prod/orders", bearer=expired), 401, "has expired")


async def test_an_mtls_listener_needs_a_certificate_with_a_grant(sso, tmp_path):
    path, carrier = "/in/prod/parcels", client_certificate(tmp_path, "carrier")
    assert_refused(await sso.call(path, certificate=carrier), 403, "execution.submit")
    await sso.grant("certificate:carrier", "launcher")
    response = await sso.call(path, certificate=carrier)
    assert (response.status_code, response.json()) == (200, [{"ok": True}])

    assert_refused(await sso.call(path, bearer=sso.local.files.token), 401, "client certificate")
    # A node without `client_ca` does not ask for the certificate.
    assert_refused(await sso.call(path, certificate=carrier, at="n3"), 401, "client_ca")
    for elsewhere in ("/in/prod/plain", "/in/prod/orders", "executions"):
        assert (await sso.call(elsewhere, certificate=carrier)).status_code == 401
    node = [sso.place("n2").folder / name for name in ("node.pem", "node.key")]
    assert_refused(await sso.call(path, certificate=node), 401, "cluster node")
    untrusted = client_certificate(tmp_path, "carrier", certificates.create_authority("others"))
    with pytest.raises((httpx2.TransportError, ssl.SSLError)):
        await sso.call(path, certificate=untrusted)

    await sso.grant("certificate:carrier", "launcher", path="/api/v1/grants/revoke")
    assert_refused(await sso.call(path, certificate=carrier), 403, "execution.submit")


async def test_an_outage_of_the_provider_stops_only_new_sign_ins(sso):
    token = sso.provider.signed_token("anna")
    async with sso.client() as anna:
        (await sso.browser_sign_in(anna, "anna")).raise_for_status()
        await sso.provider.program.kill()
        try:
            response = await anna.post("/api/v1/auth/oidc/device")
            assert_refused(response, 503, f"{sso.provider.issuer} cannot be used")
            assert response.json()["code"] == "identity_provider_unavailable"
            assert (await anna.get("/api/v1/users")).status_code == 200
            for bearer in (token, sso.local.files.token):
                assert (await sso.call("/in/prod/plain", bearer=bearer)).status_code == 200
        finally:
            await sso.provider.program.start()
