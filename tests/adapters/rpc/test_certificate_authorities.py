"""CA rotation takes three steps, and nodes follow only changes that they can verify."""

from datetime import UTC, datetime, timedelta
from itertools import pairwise

import pytest

from molecule.model.errors import InvalidConfig
from molecule.rpc.pki import certificate_authorities, certificates
from molecule.rpc.pki.certificate_authorities import RotationStep

NOW = datetime(2030, 1, 1, tzinfo=UTC)


def steps() -> list[RotationStep]:
    """The files before a change, and behind each of its steps."""
    old = certificates.create_authority("local", now=NOW)
    found = [RotationStep("", old.certificate_pem, old.key_pem)]
    for _ in range(3):
        last = found[-1]
        found.append(
            certificate_authorities.next_rotation_step(last.authorities_pem, last.key_pem, now=NOW)
        )
    return found


def test_a_change_of_authority_has_three_steps_and_ends_with_the_new_one_alone() -> None:
    before, trust, sign, forget = steps()
    assert [step.name for step in (trust, sign, forget)] == ["trust", "sign", "forget"]
    old, new = certificate_authorities.parse(trust.authorities_pem)
    assert certificate_authorities.parse(before.authorities_pem) == (old,)
    assert certificate_authorities.parse(sign.authorities_pem) == (new, old)
    assert certificate_authorities.parse(forget.authorities_pem) == (new,)
    assert new.subject == old.subject


def test_the_first_ca_of_the_file_signs_in_every_rotation_step() -> None:
    for step in steps():
        signer = certificate_authorities.signing_pair(step.authorities_pem, step.key_pem)
        assert signer.certificate_pem == certificate_authorities.to_pem(
            certificate_authorities.parse(step.authorities_pem)[:1]
        )
    before, *_, forget = steps()
    with pytest.raises(InvalidConfig, match="does not match the first certificate"):
        certificate_authorities.signing_pair(forget.authorities_pem, before.key_pem)


def test_nodes_follow_each_step_and_never_go_back() -> None:
    for one, next_one in pairwise(steps()):
        earlier, later = one.authorities_pem, next_one.authorities_pem
        proof = certificate_authorities.sign_bundle("local", later, next_one.key_pem)
        assert certificate_authorities.newer_bundle("local", later, proof, trusted=earlier) == later
        proof = certificate_authorities.sign_bundle(
            "local", earlier, one.key_pem + next_one.key_pem
        )
        assert certificate_authorities.newer_bundle("local", earlier, proof, trusted=later) is None


def test_authorities_that_no_trusted_key_has_signed_are_not_followed() -> None:
    before, trust, *_ = steps()
    later = trust.authorities_pem
    stranger = certificates.create_authority("local").key_pem
    forged = certificate_authorities.sign_bundle("local", later, stranger)
    assert (
        certificate_authorities.newer_bundle("local", later, forged, trusted=before.authorities_pem)
        is None
    )
    elsewhere = certificate_authorities.sign_bundle("other", later, trust.key_pem)
    assert (
        certificate_authorities.newer_bundle(
            "local", later, elsewhere, trusted=before.authorities_pem
        )
        is None
    )
    for_less = certificate_authorities.sign_bundle("local", before.authorities_pem, trust.key_pem)
    assert (
        certificate_authorities.newer_bundle(
            "local", later, for_less, trusted=before.authorities_pem
        )
        is None
    )


def test_the_order_of_two_authorities_of_one_second_is_known() -> None:
    before, trust, *_ = steps()
    old, new = certificate_authorities.parse(trust.authorities_pem)
    assert new.not_valid_before_utc - old.not_valid_before_utc >= timedelta(seconds=1)
    assert certificate_authorities.fingerprint(before.authorities_pem) == certificates.fingerprint(
        before.authorities_pem
    )
