"""A certificate is renewed in time, with the same names, and only for its own node."""

from datetime import UTC, datetime, timedelta

import pytest

from molecule.model.errors import Forbidden, InvalidInput
from molecule.rpc.identity import Identity
from molecule.rpc.pki import (
    certificate_authorities,
    certificate_renewal,
    certificate_signing,
    certificates,
)

NOW = datetime(2030, 1, 1, tzinfo=UTC)
CA = certificates.create_authority("local", now=NOW)
SIGNS = certificates.fingerprint(CA.certificate_pem)
N1, N2 = Identity("local", "node", "n1"), Identity("local", "node", "n2")


def leaf(node: str) -> certificate_renewal.LeafCertificate:
    pair = certificates.issue_node(CA, cluster="local", node=node, addresses=["h1"], now=NOW)
    return certificate_renewal.parse_leaf(pair.certificate_pem, CA.certificate_pem)


def test_a_certificate_of_ninety_days_is_renewed_behind_two_thirds_not_by_all_at_once() -> None:
    found = {node: leaf(node) for node in ("n1", "n2", "n3", "n4", "n5")}
    for one in found.values():
        days = (one.renews_at - NOW) / timedelta(days=1)
        assert 59.9 < days < 65
        assert not one.is_due(one.renews_at - timedelta(seconds=1), signs=SIGNS)
        assert one.is_due(one.renews_at, signs=SIGNS)
    assert len({one.renews_at for one in found.values()}) == len(found)


def test_a_certificate_is_due_at_once_when_another_authority_signs() -> None:
    assert leaf("n1").is_due(NOW, signs="another")


def test_a_renewed_certificate_has_the_names_and_the_key_of_the_old_one_and_a_new_term() -> None:
    names = ("h1", "10.0.0.1")
    for old in (
        certificates.issue_node(CA, cluster="local", node="n1", addresses=names, now=NOW),
        certificates.issue_gateway(CA, cluster="local", name="n1", addresses=names, now=NOW),
    ):
        later = NOW + timedelta(days=61)
        made = certificate_renewal.renew(
            CA,
            trusted=CA.certificate_pem,
            caller=N1,
            old_pem=old.certificate_pem,
            request_pem=certificate_renewal.create_request(N1, old.key_pem),
            now=later,
        )
        before, after = (
            certificate_renewal.parse_leaf(one, CA.certificate_pem)
            for one in (old.certificate_pem, made)
        )
        assert (after.holder, after.addresses) == (before.holder, names)
        assert after.expires_at == later + timedelta(days=90)


def test_renewal_refuses_a_certificate_of_another_node_or_ca() -> None:
    wanted = certificate_signing.create_request("n2")
    stranger = certificates.create_authority("local")
    for authority, why in ((CA, "cannot renew the certificate of"), (stranger, "not signed by")):
        old = certificates.issue_node(authority, cluster="local", node="n1")
        with pytest.raises(Forbidden, match=why):
            certificate_renewal.renew(
                CA,
                trusted=CA.certificate_pem,
                caller=N2,
                old_pem=old.certificate_pem,
                request_pem=wanted.request_pem,
            )
    with pytest.raises(InvalidInput, match="cannot be renewed"):
        certificate_renewal.renew(
            CA, trusted=CA.certificate_pem, caller=N2, old_pem=b"", request_pem=wanted.request_pem
        )


def test_the_name_by_which_another_node_is_known_is_no_address() -> None:
    """Else whoever has a join token could answer in the place of a voter."""
    wanted = certificate_signing.create_request("n4")
    written = (
        "n1.local.molecule",
        "n1.local.molecule:7400",
        "n1.LOCAL.molecule",
        "n1.local.molecule.",
    )
    for address in written:
        with pytest.raises(InvalidInput, match="is the host name of another node"):
            certificate_signing.sign(
                CA, wanted.request_pem, cluster="local", node="n4", addresses=[address]
            )
    with pytest.raises(InvalidInput, match="is not a valid address"):
        certificate_signing.sign(
            CA, wanted.request_pem, cluster="local", node="n4", addresses=["zürich"]
        )
    own = certificate_signing.sign(
        CA, wanted.request_pem, cluster="local", node="n4", addresses=["n4.local.molecule"], now=NOW
    )
    assert certificate_renewal.parse_leaf(own, CA.certificate_pem).addresses == ()


def test_the_authorities_of_a_file_are_told_apart_by_what_they_signed() -> None:
    step = certificate_authorities.next_rotation_step(CA.certificate_pem, CA.key_pem, now=NOW)
    new = certificate_authorities.parse(step.authorities_pem)[1]
    signer = certificate_authorities.signing_pair(
        certificate_authorities.to_pem([new]), step.key_pem
    )
    made = certificates.issue_node(signer, cluster="local", node="n1", now=NOW)
    found = certificate_renewal.parse_leaf(made.certificate_pem, step.authorities_pem)
    assert found.signer == certificates.fingerprint(signer.certificate_pem) != SIGNS
