"""`data.*` with a key: right ones work, others are refused, and no key is ever told."""

import base64
import hashlib
import hmac
from typing import Any

import pytest
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
)

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from tests.components.builders import a_client, performed

SECRET = "hunter2-hunter2-hunter2-hunter2!"  # 32 bytes
OTHER = "another-another-another-another!"
ONE = '{credential: "env:KEY"}'
BOTH = '{credential: "env:KEY", previous: "env:OLD"}'
SIGN = "{type: data.sign, connection: k, from: body}"
VERIFY = "{type: data.verify, connection: k, from: body, signature: signed}"
ENCRYPT = "{type: data.encrypt, connection: k, from: body, associated: id}"
DECRYPT = "{type: data.decrypt, connection: k, from: sealed, associated: id}"


def pem(key: Any) -> str:
    return str(
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode()
        if hasattr(key, "private_bytes")
        else key.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
    )


PAIR = Ed25519PrivateKey.from_private_bytes(SECRET.encode())


async def made(config: str, value: Any, key: str = SECRET, settings: str = ONE, **more: Any) -> Any:
    client = a_client("data", settings, {"env:KEY": key, "env:OLD": SECRET})
    await client.open()
    return (await performed(client, config, value, **more)).values


async def refused(
    code: str, config: str, value: Any, key: str = SECRET, settings: str = ONE
) -> None:
    with pytest.raises(StepError) as raised:
        await made(config, value, key, settings)
    assert raised.value.error_code == code
    wrong_key = code == "bad_key"
    assert raised.value.error_class is (ErrorClass.PERMANENT if wrong_key else ErrorClass.DATA)
    for secret in (key, SECRET):
        assert secret not in f"{raised.value}{raised.value.facts}"


async def test_a_signature_is_what_partners_compute_by_hmac() -> None:
    (signature,) = await made(SIGN, {"body": "abc"})
    assert signature == hmac.new(SECRET.encode(), b"abc", hashlib.sha256).hexdigest()
    (short,) = await made(SIGN.replace("from", "encoding: base64url, from"), {"body": "abc"})
    assert base64.urlsafe_b64decode(short + "=") == bytes.fromhex(signature)


@pytest.mark.parametrize("written", ["hex", "base64", "base64url"])
@pytest.mark.parametrize("algorithm", ["hmac-sha256", "ed25519"])
async def test_verify_accepts_only_the_matching_signature(algorithm: str, written: str) -> None:
    key = SECRET if algorithm == "hmac-sha256" else pem(PAIR)
    how = f"as: {algorithm}, encoding: {written}, from"
    sign, verify = SIGN.replace("from", how), VERIFY.replace("from", how)
    (signature,) = await made(sign, {"body": b"abc"}, key)
    assert await made(verify, {"body": "abc", "signed": signature}, key) == ()
    await refused("bad_signature", verify, {"body": "abd", "signed": signature}, key)
    for wrong in ("", "zz!", signature[:-4], 7):
        await refused("bad_signature", verify, {"body": "abc", "signed": wrong}, key)
    await refused("bad_signature", verify, {"body": "abc"}, key)


async def test_the_public_half_is_enough_to_verify_and_cannot_sign() -> None:
    public = pem(PAIR.public_key())
    how = "as: ed25519, from"
    (signature,) = await made(SIGN.replace("from", how), {"body": "abc"}, pem(PAIR))
    verify = VERIFY.replace("from", how)
    assert await made(verify, {"body": "abc", "signed": signature}, public) == ()
    await refused("bad_key", SIGN.replace("from", how), {"body": "abc"}, public)


async def test_while_keys_change_the_previous_one_is_taken_too_but_makes_nothing_new() -> None:
    (old_signature,) = await made(SIGN, {"body": "abc"})
    (old_sealed,) = await made(ENCRYPT, {"body": "abc", "id": "7"})
    signed, sealed = {"body": "abc", "signed": old_signature}, {"sealed": old_sealed, "id": "7"}
    assert await made(VERIFY, signed, OTHER, BOTH) == ()
    assert await made(DECRYPT, sealed, OTHER, BOTH) == (b"abc",)
    await refused("bad_signature", VERIFY, signed, OTHER)
    await refused("not_decrypted", DECRYPT, sealed, OTHER)
    assert await made(SIGN, {"body": "abc"}, OTHER, BOTH) != (old_signature,)
    (new_sealed,) = await made(ENCRYPT, {"body": "abc", "id": "7"}, OTHER, BOTH)
    await refused("not_decrypted", DECRYPT, {"sealed": new_sealed, "id": "7"})


async def test_encrypted_content_is_plain_aes_gcm_and_bound_to_its_text() -> None:
    (sealed,) = await made(ENCRYPT, {"body": "Grüße", "id": "7"})
    assert AESGCM(SECRET.encode()).decrypt(sealed[:12], sealed[12:], b"7").decode() == "Grüße"
    text = DECRYPT.replace("from", "charset: utf-8, from")
    assert await made(text, {"sealed": sealed, "id": "7"}) == ("Grüße",)
    await refused("not_decrypted", DECRYPT, {"sealed": sealed, "id": "8"})
    for at in range(len(sealed)):
        changed = sealed[:at] + bytes([sealed[at] ^ 1]) + sealed[at + 1 :]
        await refused("not_decrypted", DECRYPT, {"sealed": changed, "id": "7"})
    await refused("not_decrypted", DECRYPT, {"sealed": sealed[:20], "id": "7"})


async def test_a_text_for_json_comes_back_too() -> None:
    (sealed,) = await made(ENCRYPT.replace("from", "encoding: base64, from"), {"body": "", "id": 7})
    decrypt = DECRYPT.replace("from", "encoding: base64, from")
    assert await made(decrypt, {"sealed": sealed, "id": "7"}) == (b"",)
    await refused("not_decrypted", decrypt, {"sealed": "a-b", "id": "7"})


async def test_a_repeat_gives_the_same_bytes_and_no_two_contents_share_a_nonce() -> None:
    first, again = [await made(ENCRYPT, {"body": "abc", "id": "7"}) for _ in range(2)]
    assert first == again
    others = [
        *(await made(ENCRYPT, {"body": "abd", "id": "7"})),
        *(await made(ENCRYPT, {"body": "abc", "id": "8"})),
        *(await made(ENCRYPT, {"body": "bc", "id": "7a"})),
    ]
    assert len({one[:12] for one in (*first, *others)}) == 4
    client = a_client("data", ONE, {"env:KEY": SECRET})
    await client.open()
    other = await performed(client, ENCRYPT, {"body": "abc", "id": "7"}, key="e2/it/0")
    assert other.values != first, "another effect shows nobody that it holds the same"


async def test_a_large_content_is_worked_on_beside_the_loop() -> None:
    large = b"x" * 1_000_000
    (sealed,) = await made(ENCRYPT, {"body": large, "id": "7"})
    assert await made(DECRYPT, {"sealed": sealed, "id": "7"}) == (large,)


@pytest.mark.parametrize(
    ("config", "settings", "key"),
    [
        (ENCRYPT, ONE, "too short"),
        (ENCRYPT, '{credential: "env:KEY", encoding: base64}', SECRET),
        (ENCRYPT, '{credential: "env:KEY", encoding: hex}', SECRET),
        (SIGN, ONE, pem(PAIR)),
        (SIGN.replace("from", "as: ed25519, from"), ONE, SECRET),
        (
            SIGN.replace("from", "as: ed25519, from"),
            ONE,
            pem(ec.generate_private_key(ec.SECP256R1())),
        ),
        (SIGN.replace("from", "as: ed25519, from"), ONE, pem(PAIR).replace("M", "N")),
    ],
)
async def test_a_key_of_another_kind_is_refused_and_not_told(
    config: str, settings: str, key: str
) -> None:
    await refused("bad_key", config, {"body": "abc", "id": "7"}, key, settings)


@pytest.mark.parametrize(("written", "of"), [("hex", bytes.hex), ("base64", base64.b64encode)])
async def test_keys_may_be_written_as_texts(written: str, of: Any) -> None:
    text = of(SECRET.encode())
    key = text if isinstance(text, str) else text.decode()
    settings = f'{{credential: "env:KEY", encoding: {written}}}'
    assert await made(SIGN, {"body": "abc"}, f"{key}\n", settings) == await made(
        SIGN, {"body": "abc"}
    )


async def test_a_key_that_is_missing_or_empty_is_told_by_its_reference() -> None:
    with pytest.raises(InvalidConfig, match="credential is missing"):
        a_client("data", "{encoding: hex}")
    for empty in ("", " \n"):
        client = a_client("data", ONE, {"env:KEY": empty})
        with pytest.raises(InvalidConfig, match="env:KEY is empty"):
            await client.open()
