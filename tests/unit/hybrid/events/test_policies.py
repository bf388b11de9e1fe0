"""A receiver's `from` and a sender's settings decide where events may go."""

import pytest

from molecule.hybrid.events.receiver import accepts
from molecule.node.actions.deployments import site_send_warnings
from tests.unit.hybrid.events.replicas import EventReplica


@pytest.mark.parametrize(
    ("pattern", "is_accepted"),
    [("plant-a", True), ("plant-*", True), ("*/prod", True), ("plant", False), ("*/test", False)],
)
def test_from_matches_the_site_and_optionally_its_environment(pattern, is_accepted):
    assert accepts(["hub", pattern], "plant-a", "prod") is is_accepted


@pytest.mark.parametrize(
    ("send_to", "site", "expected"),
    [
        (("hub",), "hub", ""),
        (("hub",), "*", ""),
        (("hub",), "plant", "add plant to the setting `site.send_to`"),
        ((), "*", "`site.send_to`"),
        (None, "hub", "neither a hub nor a site"),
    ],
)
def test_a_deployment_warns_of_a_destination_that_the_site_forbids(send_to, site, expected):
    used = [("steps.a", {"kind": "site", "name": site}), ("b", {"kind": "host", "name": "db"})]
    warnings = site_send_warnings.for_process(EventReplica(send_to).state, "prod", "orders", used)
    assert [expected in warning for warning in warnings] == [True] * bool(expected)
