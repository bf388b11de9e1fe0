"""The error of a site that reaches none of its hub's addresses."""

from molecule.hybrid.link.dialler import describe_failures
from molecule.model.errors import HubUnreachable


def test_a_cause_that_several_addresses_share_is_stated_once():
    failures = {
        "c:1": HubUnreachable("no route to c:1; check the firewall"),
        "b:1": HubUnreachable("b:1 closed the connection"),
        "a:1": HubUnreachable("no route to a:1; check the firewall"),
    }
    assert describe_failures(failures) == (
        "no route to a:1 or c:1; check the firewall; b:1 closed the connection"
    )
