"""A site lists its network dependencies without the details of its own network."""

from molecule.hybrid.relay.response_filter import Disclosure
from molecule.model.network.report import NetworkReport
from tests.fakes.network_report import REPORT


def test_addresses_proxies_and_messages_stay_at_the_site():
    view = REPORT.model_dump(mode="json")
    certificate = {"kind": "ca", "source": "/ward/ca.pem", "subject": "ward", "expires_at_ms": 5}
    view["items"][0] |= {"certificates": [certificate], "proxy": "http://ward"}
    view["items"][0]["probes"][0]["detail"] = "ward"

    shared = Disclosure("east", (), b"key").record(NetworkReport, view)

    assert not any(text in str(shared) for text in ("ward", "192.0.2.1", "proxy.test"))
    assert [(each["host"], each["port"]) for each in shared["listeners"]] == [("", 2575)]
    first = NetworkReport.model_validate(shared).items[0]
    assert (first.host, first.status, first.certificates[0].expires_at_ms) == ("erp.test", "ok", 5)
