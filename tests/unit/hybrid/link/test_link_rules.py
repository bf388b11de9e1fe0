"""The link's decisions that need no connection."""

from datetime import UTC, datetime, timedelta

import pytest

from molecule.hybrid.link import admission, dialler, tls
from molecule.hybrid.link.records import AcceptedHello
from molecule.model.errors import IncompatibleRelease, InvalidInput
from molecule.model.hybrid.link_messages import Hello, Versioned
from molecule.model.hybrid.site_token import SiteToken
from molecule.model.settings.hub_address import host_and_port

TOKEN = SiteToken(site="east", addresses=("hub.test:7444",), ca="ca", secret="secret").encode()


@pytest.mark.parametrize(
    ("one", "other"), [("0.3.0.dev0", "0.3.5"), ("0.3.1", "0.4"), ("0.9", "1.0")]
)
def test_neighbouring_releases_work_together(one, other):
    for hub, site in ((one, other), (other, one)):
        assert (
            admission.check_versions(hub=Versioned(version=hub), site=Versioned(version=site))
            is None
        )


@pytest.mark.parametrize(
    ("site", "older"),
    [
        (Versioned(version="0.7.0"), "hub"),
        (Versioned(version="0.3.0"), "site"),
        (Versioned(version="1.1.0"), "hub"),
        (Versioned(version="0.5.0", protocol=3), "hub"),
    ],
)
def test_distant_releases_are_refused(site, older):
    with pytest.raises(IncompatibleRelease, match=f"upgrade the {older}"):
        admission.check_versions(hub=Versioned(version="0.5.0", protocol=1), site=site)


@pytest.mark.parametrize(
    ("counter", "nonce", "generation", "is_outdated"),
    [
        (6, "b", 0, False),
        (9, "b", 0, False),
        (5, "a", 0, False),
        (5, "b", 0, True),
        (4, "a", 0, True),
        (6, "b", 1, True),
    ],
)
def test_only_an_earlier_or_restored_state_is_outdated(counter, nonce, generation, is_outdated):
    hello = Hello(counter=counter, nonce=nonce, generation=generation)
    assert admission.is_outdated(hello, AcceptedHello(5, "a", 0)) is is_outdated


def test_a_token_may_be_wrapped_over_lines():
    assert SiteToken.decode(f" {TOKEN[:40]}\n{TOKEN[40:]}\n").site == "east"


@pytest.mark.parametrize(
    "text", ["", "mol_token_a", TOKEN[:-4], TOKEN[:30] + TOKEN[34:], TOKEN + "é"]
)
def test_a_damaged_token_is_refused(text):
    with pytest.raises(InvalidInput, match="enrolment token"):
        SiteToken.decode(text)


@pytest.mark.parametrize("address", ["hub", "hub:0", "hub:65536", "::1:80", "a\r\nb:1", "a..b:1"])
def test_malformed_addresses_are_refused(address):
    with pytest.raises(ValueError, match="host:port"):
        host_and_port(address)


def test_the_proxy_setting_overrides_the_variables(monkeypatch):
    monkeypatch.setenv("https_proxy", "http://variable.test:3128")
    monkeypatch.setenv("no_proxy", "near.test")
    assert dialler.select_proxy("", "hub.test:1").url == "http://variable.test:3128"
    assert dialler.select_proxy("", "hub.near.test:1") is None
    assert dialler.select_proxy("none", "hub.test:1") is None
    assert dialler.select_proxy("own.test:8", "hub.near.test:1").url == "http://own.test:8"


def test_a_certificate_tolerates_a_slow_clock_and_is_renewed_after_30_days():
    authority, now = tls.create_authority("hub"), datetime.now(UTC)
    issued = tls.SiteCertificate.from_pem(
        tls.issue_site(authority, "a", tls.generate_key()[1], now)
    )
    assert issued.certificate.not_valid_before_utc < now - timedelta(days=2)
    assert not issued.renewed(authority, now + timedelta(days=29))
    renewed = tls.SiteCertificate.from_pem(issued.renewed(authority, now + timedelta(days=31)))
    assert (renewed.site, renewed.enrolment) == ("a", issued.enrolment)
