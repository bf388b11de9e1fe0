"""XOAUTH2 at Dovecot and an SMTP server; OAUTHBEARER and client certificates for Kafka."""

import asyncio
import json
import ssl
import struct
from contextlib import asynccontextmanager
from functools import partial

import pytest

from molecule.model.errors import InvalidConfig, StepError
from molecule.rpc.pki import certificates
from tests.components.builders import a_client, performed
from tests.components.fake_server import serving
from tests.connectors import kafka_cluster, mail_servers, tcp_proxy
from tests.fakes import token_server

AUTH = {"type": "oauth2.client_credentials", "client": "shop"}
SEND = (
    "{type: mail.send, connection: m, from: a@example.com, to: b@example.com, subject: s, text: t}"
)
PUBLISH = "{type: kafka.publish, connection: k, topic: orders}"


@pytest.fixture
async def tokens():
    async with token_server.running() as server:
        yield server


@asynccontextmanager
async def opened(connector, settings, secret="client-secret"):
    client = a_client(connector, json.dumps(settings), {"env:SECRET": secret})
    await client.open()
    try:
        yield client
    finally:
        await client.close()


def oauth2(tokens, **settings):
    return {
        "auth": AUTH,
        "token_url": f"{tokens.url}/token",
        "credential": "env:SECRET",
        **settings,
    }


@pytest.mark.server
@pytest.mark.slow
async def test_imap_logs_in_with_a_token_and_replaces_a_revoked_one(tokens, tmp_path):
    async with mail_servers.an_imap_server(tmp_path, f"{tokens.url}/introspect") as server:
        url = f"imap://shop%40example.com@127.0.0.1:{server.program.port}"
        async with opened("mail", oauth2(tokens, imap=url, ca=str(server.files.ca))) as client:
            for requests in (1, 2):
                async with client.mailbox() as mailbox:
                    assert await mailbox.select("INBOX") > 0
                assert len(tokens.forms) == requests
                tokens.valid.clear()


async def test_smtp_logs_in_with_a_token_and_replaces_a_revoked_one(tokens, tmp_path):
    with mail_servers.an_smtp_server(tmp_path) as server:
        server.access_tokens = tokens.valid
        url = f"smtp://shop%40example.com@127.0.0.1:{server.port}"
        async with opened("mail", oauth2(tokens, smtp=url, ca=str(server.files.ca))) as client:
            await performed(client, SEND, {})
            tokens.valid.clear()
            await performed(client, SEND, {})
            assert len(server.taken) == len(tokens.forms) == 2
            server.access_tokens = set()
            with pytest.raises(StepError, match="rejected the credentials: 535"):
                await performed(client, SEND, {})


async def sasl_front(valid, broker_port, logins, reader, writer):
    """Authenticate a client as a broker does, then relay to the mock cluster, which has no SASL."""
    from aiokafka.protocol import admin

    broker_reader, broker_writer = await asyncio.open_connection("127.0.0.1", broker_port)

    async def frame(source):
        return await source.readexactly(int.from_bytes(await source.readexactly(4)))

    try:
        while True:
            request = await frame(reader)
            (api_key,) = struct.unpack_from(">h", request)
            if api_key == 17:
                body = admin.SaslHandShakeResponse_v1(0, ["OAUTHBEARER"]).encode()
            elif api_key == 36:
                logins.append(request[request.index(b"n,,") :].decode())
                is_valid = any(f"\x01auth=Bearer {token}\x01" in logins[-1] for token in valid)
                challenge = b"" if is_valid else b'{"status":"invalid_token"}'
                body = admin.SaslAuthenticateResponse_v0(0, None, challenge).encode()
            else:
                broker_writer.write(len(request).to_bytes(4) + request)
                body = (await frame(broker_reader))[4:]
            if api_key == 18:
                versions = admin.ApiVersionResponse_v0.decode(body).api_versions
                body = admin.ApiVersionResponse_v0(0, [*versions, (17, 0, 1), (36, 0, 0)]).encode()
            writer.write((len(body) + 4).to_bytes(4) + request[4:8] + body)
    finally:
        broker_writer.close()


async def test_kafka_publishes_and_consumes_with_a_token_and_reports_a_rejected_one(tokens):
    logins = []
    with kafka_cluster.running() as cluster:
        cluster.make_topic("orders")
        async with serving(partial(sasl_front, tokens.valid, cluster.port, logins)) as port:
            cluster.advertise(port)
            settings = oauth2(tokens, servers=[f"127.0.0.1:{port}"], tls="off")
            async with opened("kafka", settings | {"sasl_extensions": {"pool": "p1"}}) as client:
                await performed(client, PUBLISH, {"n": 1})
                partitions = await client.partitions(["orders"])
                async with client.open_consumer(partitions, "group") as consumer:
                    assert (await consumer.getone()).value == b'{"n":1}'
            assert set(logins) == {f"n,,\x01auth=Bearer {tokens.issued[-1]}\x01pool=p1\x01\x01"}
            tokens.valid = set()  # The broker keeps the old set, so it knows no later token.
            async with opened("kafka", settings) as client:
                with pytest.raises(StepError, match="rejected the access token"):
                    await performed(client, PUBLISH, {"n": 2})
        cluster.advertise(cluster.port)
        assert [message.value for message in await cluster.messages("orders")] == [b'{"n":1}']


async def test_kafka_presents_its_client_certificate(tmp_path):
    authority = certificates.create_authority("tests")
    (tmp_path / "ca.pem").write_bytes(authority.certificate_pem)
    broker = certificates.issue_gateway(authority, cluster="t", name="k", addresses=("127.0.0.1",))
    certificates.write(broker, tmp_path / "broker.pem", tmp_path / "broker.key")
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=tmp_path / "ca.pem")
    context.verify_mode = ssl.CERT_REQUIRED
    context.load_cert_chain(tmp_path / "broker.pem", tmp_path / "broker.key")
    own = certificates.issue_node(authority, cluster="t", node="shop")
    with kafka_cluster.running() as cluster:
        async with tcp_proxy.proxy_to(cluster.port, tls=context) as proxy:
            cluster.advertise(proxy.port)
            settings = {"servers": [f"127.0.0.1:{proxy.port}"], "ca": str(tmp_path / "ca.pem")}
            async with opened("kafka", settings) as client:
                with pytest.raises(StepError):
                    await client.test()
            pem = (own.certificate_pem + own.key_pem).decode()
            async with opened("kafka", settings | {"certificate": "env:SECRET"}, pem) as client:
                assert await client.test() == "connected; brokers: 1"


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"password": "env:SECRET"}, "password: cannot be combined"),
        ({"imap": "imaps://example.com"}, "needs the mailbox as the user"),
        ({"token_url": "http://example.com/token"}, "http:// is not encrypted"),
    ],
)
def test_invalid_mail_settings_are_refused(settings, message):
    base = {"auth": AUTH, "token_url": "https://id", "credential": "env:A", "imap": "imaps://a@b"}
    with pytest.raises(InvalidConfig, match=message):
        a_client("mail", json.dumps(base | settings))
