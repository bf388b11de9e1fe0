"""A site reports its real protections, and the hub never shows an unreported one as off."""

from dataclasses import asdict

import orjson
import pytest

from molecule.hybrid.monitoring import site_facts, site_views
from molecule.hybrid.monitoring.report_store import ReceivedReport
from molecule.model.hybrid.report import SiteReport
from molecule.model.settings import outbound_list
from molecule.model.settings.named_policies import POLICIES
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT
from tests.unit.hybrid.monitoring.test_report_builder import Site

FULL = POLICIES["full"]


def facts(report):
    received = ReceivedReport("e", 0, 0, report.model_dump(mode="json"))
    link = {"state": "connected", "software": ""}
    site = site_views.Site(name="a", labels={}, link=link, received=received, now_ms=0)
    return site_facts.facts(site, ENVIRONMENT)


@pytest.mark.parametrize(
    ("share", "allow", "hosts"),
    [
        ((), (), None),
        *(((kind,), FULL.allow, None) for kind in FULL.share),
        (FULL.share, ("operate", "design", "upgrade"), None),
        (FULL.share, FULL.allow, ["erp.internal"]),
    ],
)
async def test_only_a_site_that_shares_everything_names_its_allowed_hosts(share, allow, hosts):
    site = Site(share=share, allow=allow)
    assert facts(await site.report())["allow_list"]["state"] == "none"
    value = orjson.dumps(asdict(outbound_list.OutboundList(hosts=("erp.internal",))))
    change = wire.AccessChange(kind=outbound_list.RECORD_KIND, name=ENVIRONMENT, value=value)
    site.say(change_access=wire.ChangeAccess(changes=[change]))
    report = await site.report()
    assert facts(report)["allow_list"] == {
        "state": "restricted",
        "hosts": hosts,
        "hosts_omitted": 0,
    }
    assert ("erp.internal" in report.model_dump_json()) == bool(hosts)


@pytest.mark.parametrize("environments", [[], [{"environment": ENVIRONMENT}]])
def test_what_a_report_lacks_is_unknown(environments):
    row = facts(SiteReport.model_validate({"environments": environments}))
    assert (row["encryption"], row["allow_list"]["state"]) == ("unknown", "unknown")
