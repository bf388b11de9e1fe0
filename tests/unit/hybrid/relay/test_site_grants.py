"""A grant for sites gives nothing anywhere else."""

import pytest

from molecule.access import policy
from molecule.access.grants import Grant, Right
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.monitoring.leader_queries import LeaderRead
from molecule.hybrid.relay import callers
from molecule.model.errors import WrongState
from molecule.node.access.last_admin import keep_an_admin
from molecule.node.access.rights_directory import GRANTS
from molecule.wire.v1 import door_pb2 as d
from tests.unit.hybrid.monitoring.hub import Hub


def admin_at(site):
    return Actor(ActorKind.USER, "anna", rights=(Right(("*",), site=site),))


@pytest.mark.parametrize(
    ("selector", "applies"),
    [("east", True), ("west", False), ("a=1", True), ("b=2,a=1", True), ("a=1,b=3", False)],
)
def test_a_right_applies_only_at_the_selected_sites(selector, applies):
    user = admin_at(selector)
    for actor in (user, Actor(ActorKind.TOKEN, "t", rights=(Right(("*",)),), owner=user)):
        assert not policy.allows_somewhere(actor, "site.read")
        at_east = policy.at_site(actor, "east", {"a": "1", "b": "2"})
        assert policy.allows(at_east, "site.read") is applies


def test_a_right_does_not_lose_its_site_between_nodes():
    assert callers.describe(admin_at("east"), d.Credentials()).rights == ()
    read = LeaderRead(operation="", name="", query={}, caller=admin_at("east"), permission="p")
    received = LeaderRead.model_validate_json(read.model_dump_json())
    assert [received.may_see(site, {}) for site in ("east", "west")] == [True, False]


def test_an_admin_of_a_site_does_not_replace_the_last_admin():
    hub, admin = Hub("east"), Grant("user:anna", "admin")
    hub.change(GRANTS.put("a", admin), GRANTS.put("b", Grant("user:ben", "admin", site="east")))
    with pytest.raises(WrongState):
        keep_an_admin(hub, can_sign_in=bool, without_grants=[admin])
