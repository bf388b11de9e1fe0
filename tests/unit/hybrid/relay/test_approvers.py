"""`from` and `not_from` of an approval also bind the callers that a hub relays."""

from types import SimpleNamespace

import pytest

from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.relay import callers
from molecule.model.errors import Forbidden
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.approvers import check_approver
from molecule.wire.v1 import door_pb2 as d

ANNA = Actor(ActorKind.USER, "anna", groups=("buyers",))


def relayed(actor):
    caller = callers.describe(actor, d.Credentials())
    return callers.site_actor(caller, SiteSettings(), needs="site.control", reads_data=False)


@pytest.mark.parametrize(
    "actor", [ANNA, relayed(ANNA), relayed(Actor(ActorKind.TOKEN, "t", owner=ANNA))]
)
@pytest.mark.parametrize("submitter", ["user:anna", "hub:user:anna"])
@pytest.mark.parametrize("name", ["user:anna", "group:buyers", "submitter"])
def test_a_user_is_the_same_person_through_the_hub(actor, submitter, name):
    check_approver(actor, SimpleNamespace(approvers=(name,), excluded=("user:bob",)), [submitter])
    with pytest.raises(Forbidden, match="not_from"):
        check_approver(actor, SimpleNamespace(approvers=(), excluded=(name,)), [submitter])
    with pytest.raises(Forbidden, match="allows only"):
        check_approver(actor, SimpleNamespace(approvers=("user:bob",), excluded=()), [submitter])
