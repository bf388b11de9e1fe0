"""A deployment remembers its previous versions for rollback."""

from molecule.cluster.handlers.deployments import deployment_commands
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.cluster_state import Deployment
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.views import core_views
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, NOW_MS, Replica

ANNA = wire.Actor(kind="user", name="anna")


def activate(replica: Replica, version: str, **fields: object) -> object:
    replica.say(put_version=wire.PutVersion(process="orders", version=version))
    result = wire.ActivateVersion(
        environment=ENVIRONMENT,
        process="orders",
        version=version,
        actor=ANNA,
        **fields,  # type: ignore[arg-type]  # its fields
    )
    return replica.say(activate_version=result)


def orders(replica: Replica) -> Deployment:
    (deployment,) = replica.state.deployments.values()
    return deployment


def way_back(replica: Replica) -> list[str]:
    return [one.version for one in orders(replica).former]


def test_each_new_version_leads_back_to_those_before() -> None:
    replica = Replica()
    for version in ("v2", "v3"):
        activate(replica, version)
    assert (orders(replica).replaced, way_back(replica)) == ("v2", ["v2", "v1"])
    (view,) = core_views.list_deployments(replica.state)
    assert view["former"][0] == {
        "version": "v2",
        "activated_at_ms": NOW_MS,
        "actor": "user:anna",
    }


def test_going_back_forgets_what_was_left_so_that_it_never_leads_forward() -> None:
    replica = Replica()
    for version in ("v2", "v3", "v2"):
        activate(replica, version)
    assert (orders(replica).replaced, way_back(replica)) == ("v3", ["v1"])
    activate(replica, "v4")
    assert way_back(replica) == ["v2", "v1"]


def test_a_trigger_that_is_switched_changes_nothing_of_it() -> None:
    replica = Replica()
    activate(replica, "v2")
    activate(replica, "v2", trigger_on=True)
    assert (orders(replica).replaced, way_back(replica)) == ("v1", ["v1"])


def test_rollback_history_is_bounded_and_survives_a_snapshot() -> None:
    replica = Replica()
    for number in range(2, deployment_commands.FORMER_MAX + 5):
        activate(replica, f"v{number}")
    assert len(way_back(replica)) == deployment_commands.FORMER_MAX
    restored = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    assert restored.deployments == replica.state.deployments


def test_an_activation_holds_only_for_the_version_that_it_replaces() -> None:
    replica = Replica()
    activate(replica, "v2")
    assert activate(replica, "v3", replaces="v1") == Rejected("overtaken", {"active": "v2"})
    assert activate(replica, "v3", replaces="v2") == Applied()
    assert activate(replica, "v3", replaces="v2") == Applied(0, {"repeated": True})
