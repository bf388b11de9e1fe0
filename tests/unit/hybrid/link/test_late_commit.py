"""`site connect` succeeds although the commit of a cancelled attempt arrives during the next."""

import asyncio
from dataclasses import replace
from unittest.mock import AsyncMock, MagicMock

import pytest

from molecule.hybrid.link import admission, connections, uplink
from molecule.hybrid.link.records import AcceptedHello, UplinkDetails
from molecule.model.errors import Conflict, SiteRestored
from molecule.model.hybrid.link_messages import Welcome


class Site:
    """A site's record and its hub. The late commit arrives at the first use of `moment`."""

    def __init__(self, stored, late, moment):
        self.details, self.version, self.late, self.moment = stored, 1, late, moment
        self.accepted = AcceptedHello(counter=1, nonce="first", generation=0)

    def reach(self, moment):
        if moment == self.moment:
            self.details, self.version, self.moment = self.late, self.version + 1, None

    async def commit(self, _context, change):
        self.reach("commit")
        details, expected = change
        if expected != self.version:
            raise Conflict("the record has changed")
        self.details, self.version = details, self.version + 1

    async def call(self, _link, _method, hello):
        if admission.is_outdated(hello, self.accepted):
            raise admission.restored("plant")
        self.accepted = AcceptedHello(hello.counter, hello.nonce, hello.generation)
        self.reach("hello")
        return Welcome()


def details(counter, nonce):
    return UplinkDetails("ca", "certificate", "digest", ("hub:1",), counter=counter, nonce=nonce)


async def connect(site, monkeypatch):
    context, tls = MagicMock(), MagicMock()
    context.uplink().enrolment = "second"
    context.state().generation.number = 0
    context.config.site.keepalive_ms = 3000
    context.calls.links, context.calls.call = {}, AsyncMock()
    context.records.get = lambda *_: site.details
    context.records.version = lambda *_: site.version
    tls.SiteCertificate.from_pem().issuer_among.return_value = ""
    link = MagicMock(run=lambda _: asyncio.Event().wait())
    kind = MagicMock(put=lambda _, value, expected: (value, expected))
    monkeypatch.setattr(uplink, "tls", tls)
    monkeypatch.setattr(uplink, "KeyStore", lambda *_: AsyncMock())
    monkeypatch.setattr(uplink, "UPLINK_DETAILS", kind)
    monkeypatch.setattr(uplink, "commit", site.commit)
    monkeypatch.setattr(uplink.dialler, "dial", AsyncMock(return_value=(link, "hub:1")))
    monkeypatch.setattr(connections, "call", site.call)

    keeper = uplink.UplinkKeeper(context)
    redial = context.calls.from_voters.serve.call_args.args[1]
    request = asyncio.create_task(redial("n1", uplink.RedialRequest(enrolment="second")))
    running = asyncio.create_task(keeper.run())
    try:
        await asyncio.wait_for(request, 30)
    finally:
        running.cancel()
        await asyncio.wait([running])


@pytest.mark.parametrize(
    ("stored", "late", "moment"),
    [
        (details(1, "first"), details(1, ""), "hello"),
        (details(1, "first"), details(1, ""), "commit"),
        (details(1, ""), details(2, "second"), "commit"),
    ],
)
async def test_a_late_commit_does_not_fail_the_command(monkeypatch, stored, late, moment):
    site = Site(stored, late, moment)
    await connect(site, monkeypatch)
    assert (site.accepted.counter, site.details.counter, site.details.nonce) == (2, 2, "")


async def test_a_refusal_of_the_hub_fails_the_command(monkeypatch):
    site = Site(details(1, ""), None, None)
    site.accepted = replace(site.accepted, counter=5)
    with pytest.raises(SiteRestored):
        await connect(site, monkeypatch)
