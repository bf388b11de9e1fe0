"""Versions, environments, activations, triggers and groups."""

from typing import Any

import pytest

from molecule.cluster.rules import listener_routes
from molecule.cluster.rules.data import item_queues
from molecule.cluster.snapshot import state_decoder, state_encoder
from molecule.cluster.state.command_outcome import Applied, Rejected
from molecule.cluster.state.records.queue_item import QueueName
from molecule.cluster.views import core_views
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason, stored


def put(replica: Replica, **fields: object) -> str:
    defaults: dict[str, object] = {"process": "p", "version": "v1"}
    return reason(replica.say(put_version=wire.PutVersion(**{**defaults, **fields})))  # type: ignore[arg-type]  # defaults of a test


@pytest.mark.parametrize(
    "fields",
    [
        {"process": ""},
        {"process": "a/b"},
        {"version": ""},
        {"options": wire.VersionOptions(failover="hope")},
        {"options": wire.VersionOptions(on_dead_letter="weep")},
    ],
)
def test_senseless_version_is_refused(fields: dict[str, object]) -> None:
    assert put(Replica(), **fields) == "invalid"


def test_version_never_changes() -> None:
    replica = Replica()
    again = replica.say(
        put_version=wire.PutVersion(
            process="orders", version="v1", options=wire.VersionOptions(priority=9)
        )
    )
    assert again == Applied(0, {"repeated": True})
    assert next(iter(replica.state.versions.values())).priority == 0


def test_an_execution_keeps_its_version_after_an_activation_and_a_failover() -> None:
    replica = Replica()
    replica.start("e1", "n1")
    replica.submit("e2")
    replica.say(
        put_version=wire.PutVersion(
            process="orders", version="v2", options=wire.VersionOptions(failover="fail")
        )
    )
    activate = wire.ActivateVersion(environment=ENVIRONMENT, process="orders", version="v2")
    assert isinstance(replica.say(activate_version=activate), Applied)
    replica.say(report_node_death=wire.ReportNodeDeath(node="n1", life="1"))
    replica.assign("e1", "n2")
    replica.assign("e2", "n2")
    replica.start("e3", "n2")
    versions = {name: replica.execution(name).version for name in ("e1", "e2", "e3")}
    assert versions == {"e1": "v1", "e2": "v1", "e3": "v2"}
    assert replica.execution("e1").attempts == 2


def test_activation_needs_version_and_environment() -> None:
    replica = Replica()

    def activate(environment: str, version: str) -> str:
        return reason(
            replica.say(
                activate_version=wire.ActivateVersion(
                    environment=environment, process="orders", version=version
                )
            )
        )

    assert activate("prod", "v1") == "unknown_environment"
    assert activate(ENVIRONMENT, "v2") == "unknown_version"
    assert activate(ENVIRONMENT, "v1") == ""


def test_new_settings_take_the_place_of_old_ones() -> None:
    replica = Replica()

    def settings(digest: str) -> object:
        return replica.say(
            put_environment=wire.PutEnvironment(
                environment=ENVIRONMENT, settings=stored(digest), digest=digest
            )
        )

    settings("one")
    assert settings("one") == Applied(0, {"repeated": True})
    settings("two")
    assert [*replica.state.documents] == ["two"]


def assign_trigger(replica: Replica, node: str = "n1", **fields: int) -> object:
    return replica.say(
        assign_trigger=wire.AssignTrigger(
            epoch=fields.get("epoch", replica.state.epoch),
            environment=ENVIRONMENT,
            process="files",
            node=node,
            incarnation=fields.get("incarnation", 1),
        )
    )


def test_trigger_goes_only_where_it_is_wanted_and_fits() -> None:
    replica = Replica()
    assert assign_trigger(replica) == Rejected("unknown_deployment")
    replica.deploy("files", has_trigger=True)
    assert assign_trigger(replica) == Rejected("trigger_off")
    replica.say(
        activate_version=wire.ActivateVersion(
            environment=ENVIRONMENT, process="files", version="v1", trigger_on=True
        )
    )
    assert assign_trigger(replica, epoch=0) == Rejected("stale_epoch", {"current": 1})
    assert assign_trigger(replica, incarnation=9) == Rejected("stale_incarnation")
    assert assign_trigger(replica) == Applied(1)
    assert core_views.list_deployments(replica.state)[0]["trigger_node"] == "n1"


def test_trigger_that_needs_a_label_is_not_given_elsewhere() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True, require={"disk": "fast"})
    assert assign_trigger(replica) == Rejected("labels")


def test_trigger_is_taken_away_once() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    assert assign_trigger(replica, node="") == Applied()
    assert assign_trigger(replica, node="") == Applied(0, {"repeated": True})


def test_new_settings_restart_the_triggers_of_their_environment() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    replica.say(put_environment=wire.PutEnvironment(environment=ENVIRONMENT, digest="2"))
    assert replica.state.triggers == {}


def test_bad_records_of_a_group_are_written_once() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    word = wire.RecordGroup(
        group="g",
        environment=ENVIRONMENT,
        process="files",
        trigger_token=1,
        through=4,
        rejected=1,
        bad_records=[wire.DeadLetter(document="row 3", error="not a number")],
    )
    first = replica.result(record_group=word)
    again = replica.result(record_group=word)
    (letter,) = first.changes.dead_letters
    assert (letter.group, letter.document, letter.execution) == ("g", "row 3", "")
    assert again.changes.dead_letters == []
    assert [one.set_aside for one in first.changes.postings + again.changes.postings] == [1]


def test_a_stale_write_does_not_move_the_position_of_a_group_back() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    for through in (7, 8, 7):
        word = wire.RecordGroup(
            group="g",
            environment=ENVIRONMENT,
            process="files",
            trigger_token=1,
            through=through,
            name=f"behind row {through}",
            next_ms=through + 1,
        )
        assert isinstance(replica.say(record_group=word), Applied)
    (group,) = replica.state.groups.values()
    assert (group.name, group.next_ms) == ("behind row 8", 9)


def test_a_batch_and_its_position_are_committed_together_and_in_sequence() -> None:
    replica = Replica()
    replica.deploy("files", trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    shared: dict[str, Any] = {"group": "g", "process": "files", "trigger_token": 1}
    for name, through, expires_at_ms in (("a", 1, 0), ("b", 1, 0), ("c", 2, 1), ("d", 2, 0)):
        replica.submit(
            name, idempotency_key=name, next_through=through, expires_at_ms=expires_at_ms, **shared
        )
        record = wire.RecordGroup(
            environment=ENVIRONMENT,
            through=through,
            name=name,
            is_conditional=True,
            required_keys=[name],
            **shared,
        )
        replica.say(record_group=record)
    assert list(replica.state.executions) == ["a", "d"]
    assert isinstance(replica.say(record_group=record), Applied)
    record.name = "other"
    assert reason(replica.say(record_group=record)) == "position_moved"


def test_a_batch_of_items_blocks_their_keys_for_other_consumers() -> None:
    replica = Replica()
    token = replica.start("e")
    for number, key in enumerate("aba"):
        replica.put("e", token, f"k{number}", "1", key=key)
    name = QueueName(ENVIRONMENT, "parcels")

    def available() -> list[int]:
        items = item_queues.available(
            replica.state, name, count=9, bytes_max=9_999, trigger="other"
        )
        return [item.serial for item in items]

    first, second = available()
    third = second + (second - first)
    item = wire.QueueItem(queue="parcels", serial=first)
    assert reason(replica.submit("f", item=item, more_items=[third + 1])) == "item_taken"
    token = replica.start("f", item=item, more_items=[second])
    assert available() == []
    replica.end("f", token)
    assert available() == [third]


def test_group_belongs_to_one_process() -> None:
    replica = Replica()
    for process in ("files", "mails"):
        replica.deploy(process, trigger_on=True, has_trigger=True)
    assign_trigger(replica)
    replica.say(
        assign_trigger=wire.AssignTrigger(
            epoch=1, environment=ENVIRONMENT, process="mails", node="n1", incarnation=1
        )
    )

    def record(process: str, token: int) -> str:
        word = wire.RecordGroup(
            group="g", environment=ENVIRONMENT, process=process, trigger_token=token
        )
        return reason(replica.say(record_group=word))

    assert record("files", 1) == ""
    assert record("mails", 2) == "already_exists"


def a_listener(**fields: Any) -> wire.Listener:
    result = {"method": "POST", "path": "/orders/{id}", "reply": "result", "auth": "token"}
    return wire.Listener(**{**result, **fields})


def listening_views(replica: Replica) -> list[tuple[str, str]]:
    return [
        (view["process"], view["path"]) for view in listener_routes.gateway_views(replica.state)
    ]


def test_path_of_another_active_version_is_refused_whatever_its_parameters_are_called() -> None:
    replica = Replica()
    replica.deploy("first", trigger_on=True, listener=a_listener())
    replica.deploy("second", listener=a_listener(path="/orders/{order}"))
    activate = wire.ActivateVersion(
        environment=ENVIRONMENT, process="second", version="v1", trigger_on=True
    )
    refused = replica.say(activate_version=activate)
    facts = {"process": "first", "path": "POST /orders/{order}"}
    assert refused == Rejected("path_taken", facts)
    assert listening_views(replica) == [("first", "/orders/{id}")]


def test_path_is_free_once_its_trigger_is_switched_off() -> None:
    replica = Replica()
    replica.deploy("first", trigger_on=True, listener=a_listener())
    replica.deploy("first", trigger_on=False, listener=a_listener())
    replica.deploy("second", trigger_on=True, listener=a_listener())
    assert listening_views(replica) == [("second", "/orders/{id}")]


def test_other_method_or_environment_is_another_claim() -> None:
    replica = Replica()
    replica.say(put_environment=wire.PutEnvironment(environment="prod", digest="1"))
    replica.deploy("first", trigger_on=True, listener=a_listener())
    replica.deploy("second", trigger_on=True, listener=a_listener(method="GET"))
    activate = wire.ActivateVersion(
        environment="prod", process="first", version="v1", trigger_on=True
    )
    assert replica.say(activate_version=activate) == Applied()
    assert len(listening_views(replica)) == 3


@pytest.mark.parametrize(
    "fields", [{"method": "TRACE"}, {"path": "orders"}, {"path": "/a/.."}, {"auth": "saml"}]
)
def test_listener_that_no_gateway_could_keep_is_refused(fields: dict[str, str]) -> None:
    put = wire.PutVersion(
        process="p", version="v1", options=wire.VersionOptions(listener=a_listener(**fields))
    )
    assert Replica().say(put_version=put) == Rejected("invalid", {"field": "listener"})


@pytest.mark.parametrize(("auth", "old"), [("oidc", 6), ("mtls", 6)])
def test_listener_authentication_needs_the_rules_that_introduced_it(auth: str, old: int) -> None:
    put = wire.PutVersion(
        process="p", version="v1", options=wire.VersionOptions(listener=a_listener(auth=auth))
    )
    assert Replica().say(put_version=put) == Applied()
    assert Replica(rules=old).say(put_version=put) == Rejected("invalid", {"field": "listener"})


def test_a_rate_counts_since_the_rules_that_know_it() -> None:
    """Software of older rules does not see it, and both must keep the same."""
    rate = {"rate_per_ms": 1_000, "rate_limit": 9, "rate_each": 2}
    for rules, kept in ((5, 0), (6, 9)):
        replica = Replica(rules=rules)
        replica.deploy("first", trigger_on=True, listener=a_listener(**rate))
        (view,) = listener_routes.gateway_views(replica.state)
        assert (view["rate_limit"], view["rate_per_ms"] > 0) == (kept, kept > 0)


def test_listener_survives_a_snapshot() -> None:
    replica = Replica()
    replica.deploy(
        "first", trigger_on=True, listener=a_listener(timeout_ms=5, checked=True, rate_each=3)
    )
    restored = state_decoder.load_state(
        state_encoder.all_rows(replica.state), index=replica.state.index
    )
    assert (
        listener_routes.gateway_views(restored)
        == listener_routes.gateway_views(replica.state)
        != []
    )
