"""A signing request is signed for the admitted name, never for the name it asks for."""

from pathlib import Path

import pytest

from molecule.model.errors import InvalidConfig, InvalidInput
from molecule.rpc import identity
from molecule.rpc.identity import Identity
from molecule.rpc.pki import certificate_signing, certificates
from molecule.rpc.pki.certificates import KeyPair

CA = certificates.create_authority("local")


def loaded(folder: Path, pair: KeyPair) -> Identity:
    """Of a node that is called n4 and has this certificate."""
    (folder / "ca").write_bytes(CA.certificate_pem)
    certificates.write(pair, folder / "c", folder / "k")
    return certificates.load(
        ca=folder / "ca", certificate=folder / "c", key=folder / "k", cluster="local", name="n4"
    ).identity


def test_a_signed_request_becomes_a_certificate_that_loads(tmp_path: Path) -> None:
    wanted = certificate_signing.create_request("n1.other")
    made = certificate_signing.sign(
        CA, wanted.request_pem, cluster="local", node="n4", addresses=["127.0.0.1:7400"]
    )
    assert loaded(tmp_path, KeyPair(made, wanted.key_pem)).uri == "spiffe://local/node/n4"


def test_a_certificate_of_the_gateway_is_no_node(tmp_path: Path) -> None:
    wanted = certificate_signing.create_request("n4")
    made = certificate_signing.sign(
        CA, wanted.request_pem, cluster="local", node="n4", role=identity.GATEWAY, addresses=[]
    )
    with pytest.raises(InvalidConfig, match="it identifies spiffe://local/gateway/n4"):
        loaded(tmp_path, KeyPair(made, wanted.key_pem))


def test_an_invalid_signing_request_is_refused() -> None:
    with pytest.raises(InvalidInput, match="not a valid PEM"):
        certificate_signing.sign(CA, b"hello", cluster="local", node="n4", addresses=[])


def test_an_authority_whose_key_is_another_ones_signs_nothing(tmp_path: Path) -> None:
    other = certificates.create_authority("local")
    mixed = KeyPair(CA.certificate_pem, other.key_pem)
    with pytest.raises(InvalidConfig, match="does not match"):
        certificate_signing.sign(
            mixed,
            certificate_signing.create_request("n4").request_pem,
            cluster="local",
            node="n4",
            addresses=[],
        )
    with pytest.raises(InvalidConfig, match="cannot be read"):
        certificate_signing.read_authority(tmp_path / "none", tmp_path / "none")
