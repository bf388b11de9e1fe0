"""AS2 against two independent implementations: pyas2lib and OpenSSL."""

import base64
import hashlib
import itertools
import subprocess
import uuid

import pytest
import pytest_asyncio

from molecule.sdk import StepError
from tests.connectors.as2 import pyas2lib_peer
from tests.connectors.as2.identities import make_identity
from tests.connectors.as2.stations import BINARY, OPEN, captured, station, url_of
from tests.ports import free_port

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

LAYERS = list(itertools.product([True, False], repeat=3))
ORDER = b"ISA*00~\r\nGS*PO~\r\n"


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def peer(tmp_path_factory):
    async with pyas2lib_peer.running(tmp_path_factory.mktemp("peer")) as running:
        yield running


@pytest.mark.parametrize("is_async", [False, True])
@pytest.mark.parametrize(("sign", "encrypt", "compress"), LAYERS)
async def test_pyas2lib_receives(peer, sign, encrypt, compress, is_async):
    port = free_port()
    settings = {"sign": "sha256" if sign else "none", "encrypt": "aes256" if encrypt else "none"}
    settings |= {"receipt_url": url_of(port)} if is_async else {}
    async with station(
        port=port, base_url=f"{peer.url}/as2", compress=compress, **settings
    ) as shop:
        result = await shop.send(BINARY, uuid.uuid4().hex, content_type="application/edi-x12")
    assert (result["disposition"], result["signed"]) == ("processed", True)
    received = (await peer.log())["messages"][result["message_id"]]
    assert received == {"content": BINARY.hex(), "layers": [sign, encrypt, compress]}


@pytest.mark.parametrize(("sign", "encrypt", "compress"), LAYERS)
async def test_pyas2lib_sends(peer, sign, encrypt, compress):
    async with station(**OPEN) as shop:
        verdict = await peer.send(shop.url, ORDER, sign=sign, encrypt=encrypt, compress=compress)
    assert verdict == ["processed", None]
    assert shop.cluster.values() == [ORDER]
    names = ("signed", "encrypted", "compressed", "filename")
    assert [shop.facts[name] for name in names] == [sign, encrypt, compress, "order.edi"]


@pytest.mark.parametrize(
    "options",
    [
        {"mdn_mode": "ASYNC"},
        {"mdn_digest_alg": None},
        {"digest_alg": "sha1", "enc_alg": "aes_128_cbc"},
        {"digest_alg": "sha512", "mdn_digest_alg": "sha512", "enc_alg": "aes_256_cbc"},
    ],
)
async def test_pyas2lib_sends_binary_content_with_other_options(peer, options):
    async with station(base_url=f"{peer.url}/as2") as shop:
        verdict = await peer.send(shop.url, BINARY, "application/octet-stream", **options)
    assert verdict == ["processed", None]
    assert shop.cluster.values() == [BINARY]


async def test_pyas2lib_recognizes_a_resent_message(peer):
    async with station(base_url=f"{peer.url}/as2") as shop:
        assert (await shop.send())["disposition"] == "processed"
        assert "duplicate" in (await shop.send())["disposition"]


async def test_both_sides_understand_a_refusal(peer):
    async with station(base_url=f"{peer.url}/as2", own=make_identity("OTHER").pem) as shop:
        with pytest.raises(StepError, match=r"PEER refused .*authentication-failed"):
            await shop.send(key="refused")
        verdict = await peer.send(shop.url, ORDER, mdn_digest_alg=None)
    assert verdict == ["processed/error", "decryption-failed"]


@pytest.fixture
def cms(tmp_path):
    if not pyas2lib_peer.OPENSSL.exists():
        pytest.skip("OpenSSL is not installed (./dev servers openssl)")
    for name in ("SHOP", "PEER"):
        (tmp_path / name).write_text(make_identity(name).pem)

    def run(arguments, content):
        command = [pyas2lib_peer.OPENSSL / "bin" / "openssl", "cms", *arguments.split()]
        result = subprocess.run(
            command, input=content, cwd=tmp_path, capture_output=True, check=False
        )
        assert result.returncode == 0, result.stderr
        return result.stdout

    return run


@pytest.mark.parametrize(
    ("sign", "encrypt"),
    [("sha256", "aes256"), ("sha384", "aes192"), ("sha512", "aes128"), ("sha1", "3des")],
)
async def test_openssl_decrypts_and_verifies(cms, sign, encrypt):
    _, body = await captured(BINARY, sign=sign, encrypt=encrypt)
    signed = cms("-decrypt -binary -inform DER -recip SHOP", body)
    entity = cms("-verify -binary -crlfeol -CAfile PEER", signed)
    assert entity.partition(b"\r\n\r\n")[2] == BINARY


@pytest.mark.parametrize(
    ("signing", "encrypting"),
    [
        ("", "-aes256"),
        ("-crlfeol -noattr -nocerts", "-des3 -stream"),
        ("-keyid -keyopt rsa_padding_mode:pss", "-aes128 -keyid -keyopt rsa_padding_mode:oaep"),
        ("", "-aes256 -keyopt rsa_padding_mode:oaep -keyopt rsa_oaep_md:sha256"),
    ],
)
async def test_openssl_signs_and_encrypts_and_verifies_the_receipt(cms, signing, encrypting):
    content = BINARY * 30_000
    entity = b"Content-Type: application/edifact\r\n\r\n" + content
    signed = cms(f"-sign -binary -md sha256 -signer PEER {signing}", entity)
    body = cms(f"-encrypt -binary -outform DER -recip SHOP {encrypting}", signed)
    headers = {
        "Content-Type": "application/x-pkcs7-mime",
        "Disposition-Notification-To": "peer",
        "Disposition-Notification-Options": "signed-receipt-protocol=required, pkcs7-signature",
    }
    async with station() as shop:
        _, receipt = await shop.post(headers, body)
    assert shop.cluster.values() == [content], shop.warnings
    head = f"Content-Type: multipart/signed; boundary={receipt.split()[0][2:]}\r\n\r\n"
    report = cms("-verify -CAfile SHOP", (head + receipt).encode())
    assert b"MIC: " + base64.b64encode(hashlib.sha256(entity).digest()) + b", sha-256" in report
