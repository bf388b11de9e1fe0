"""Replicated credentials: encryption, versions, limits and snapshots."""

from typing import Any

import pytest

from molecule.cluster.apply import StateMachine
from molecule.cluster.invariants import state_checks
from molecule.cluster.state.command_outcome import Applied, Outcome
from molecule.cluster.state.records.credential import CredentialName
from molecule.cluster.views import credential_views
from molecule.wire.v1 import commands_pb2 as wire
from tests.unit.cluster.builders import ENVIRONMENT, Replica, reason

CRM = CredentialName(ENVIRONMENT, "crm-token")


def put(replica: Replica, version: int, value: bytes = b"sealed", **fields: Any) -> Outcome:
    sealed = wire.SealedValue(master_key="k1", data_key=b"wrapped", value=value)
    result = {"environment": ENVIRONMENT, "name": "crm-token", "sealed": sealed, **fields}
    actor = wire.Actor(kind="token", name="admin")
    return replica.say(set_credential=wire.SetCredential(version=version, actor=actor, **result))


def wrap(replica: Replica, version: int, key: str = "k2") -> Outcome:
    return replica.say(
        wrap_credential=wire.WrapCredential(
            environment=ENVIRONMENT,
            name="crm-token",
            version=version,
            master_key=key,
            data_key=b"wrapped anew",
        )
    )


def delete(replica: Replica) -> Outcome:
    return replica.say(
        delete_credential=wire.DeleteCredential(environment=ENVIRONMENT, name="crm-token")
    )


def test_a_version_is_used_once_even_after_the_credential_is_gone() -> None:
    replica = Replica()
    assert isinstance(put(replica, 1, b"old"), Applied)
    assert isinstance(put(replica, 2, b"new"), Applied)
    # Who has the first envelope cannot put it back: its seal holds for no other version.
    assert reason(put(replica, 1, b"old")) == "credentials_changed"
    assert isinstance(delete(replica), Applied)
    assert reason(put(replica, 1, b"old")) == "credentials_changed"
    assert reason(put(replica, 3, b"old")) == "credentials_changed"
    assert isinstance(put(replica, 4, b"newest"), Applied)


def test_a_repeated_credential_command_changes_nothing() -> None:
    replica = Replica()
    put(replica, 1)
    again = put(replica, 1)
    assert isinstance(again, Applied)
    assert again.facts == {"repeated": True}
    assert replica.state.credentials_version == 1
    wrap(replica, 1)
    assert wrap(replica, 1) == again
    assert replica.state.credentials_version == 2


def test_another_master_key_leaves_value_and_version() -> None:
    replica = Replica()
    put(replica, 1)
    assert isinstance(wrap(replica, 1), Applied)
    known = replica.state.credentials[CRM]
    assert (known.version, known.value, known.master_key) == (1, b"sealed", "k2")
    put(replica, 3, b"other")
    assert reason(wrap(replica, 1, "k3")) == "credentials_changed"
    delete(replica)
    assert reason(wrap(replica, 3)) == "unknown_credential"
    assert reason(delete(replica)) == "unknown_credential"


@pytest.mark.parametrize(
    ("fields", "field"),
    [
        ({"name": ""}, "name"),
        ({"name": "CRM"}, "name"),
        ({"name": "a/b"}, "name"),
        ({"name": "x" * 65}, "name"),
        ({"environment": ""}, "environment"),
        ({"environment": "a/b"}, "environment"),
        ({"environment": "x" * 129}, "environment"),
        ({"sealed": wire.SealedValue(master_key="k1", value=b"v")}, "sealed"),
        ({"sealed": wire.SealedValue(data_key=b"k", value=b"v")}, "sealed"),
    ],
)
def test_an_invalid_credential_is_refused_with_its_field(
    fields: dict[str, Any], field: str
) -> None:
    refused = put(Replica(), 1, **fields)
    assert reason(refused) == "invalid"
    assert refused.facts == {"field": field}


def test_sizes_and_their_sum_are_bounded() -> None:
    replica = Replica(credential_bytes_max=1_000, credentials_bytes_max=3_000)
    assert put(replica, 1, b"x" * 1_200).facts == {"limit": "credential_bytes_max"}
    assert isinstance(put(replica, 1, b"x" * 1_000, name="a"), Applied)
    assert isinstance(put(replica, 2, b"x" * 1_000, name="b"), Applied)
    assert put(replica, 3, b"x" * 1_000, name="c").facts == {"limit": "credentials_bytes_max"}
    assert isinstance(put(replica, 3, b"y" * 1_000, name="b"), Applied), "it takes its own place"


def test_setting_a_credential_restarts_the_triggers_of_its_environment() -> None:
    replica = Replica()
    replica.deploy("watch", trigger_on=True, has_trigger=True)
    given = wire.AssignTrigger(
        epoch=1, environment=ENVIRONMENT, process="watch", node="n1", incarnation=1
    )
    assert isinstance(replica.say(assign_trigger=given), Applied)
    put(replica, 1, environment="other")
    assert len(replica.state.triggers) == 1
    put(replica, 2)
    assert not replica.state.triggers


def test_a_restored_state_has_them_and_their_last_version() -> None:
    replica = Replica()
    put(replica, 1)
    put(replica, 2, name="gone")
    replica.say(delete_credential=wire.DeleteCredential(environment=ENVIRONMENT, name="gone"))
    machine = replica.machine
    restored = StateMachine.restore(
        machine.rows(), index=machine.index, term=1, rolling_hash=machine.rolling_hash
    )
    assert restored.state.credentials == replica.state.credentials
    assert restored.state.credentials_version == 3
    assert restored.state_hash() == machine.state_hash()
    assert state_checks.violations(restored.state) == []


def test_operators_see_only_metadata_and_workers_get_the_encrypted_value() -> None:
    replica = Replica()
    put(replica, 1, environment="other")
    put(replica, 2)
    (seen,) = credential_views.list_credentials(replica.state, ENVIRONMENT)
    assert seen == {
        "environment": ENVIRONMENT,
        "credential": "crm-token",
        "version": 2,
        "set_at_ms": replica.state.time_ms,
        "actor": "token:admin",
        "master_key": "k1",
    }
    result = credential_views.encrypted_for_workers(replica.state, ENVIRONMENT)
    assert (result.version, [one.sealed.value for one in result.credentials]) == (2, [b"sealed"])


@pytest.mark.parametrize(
    ("change", "keeps_running"),
    [
        ({}, True),
        ({"digest": "older"}, False),
        ({"version": "older"}, False),
        ({"rules": 7}, False),
    ],
)
def test_a_trigger_keeps_running_only_if_it_was_checked_as_it_is(change, keeps_running):
    replica, name = Replica(), (ENVIRONMENT, "ticks")
    state = replica.state
    replica.deploy("ticks", trigger_on=True, has_trigger=True)
    replica.say(
        assign_trigger=wire.AssignTrigger(
            epoch=state.epoch,
            environment=ENVIRONMENT,
            process="ticks",
            node="n1",
            incarnation=state.nodes["n1"].incarnation,
        )
    )
    state.rules_version = change.get("rules", state.rules_version)
    unaffected = wire.UnaffectedTriggers(
        environment_digest=change.get("digest", state.environments[ENVIRONMENT].digest)
    )
    unaffected.triggers.add(
        process="ticks", version=change.get("version", state.triggers[name].version)
    )
    assert isinstance(put(replica, 1, unaffected=unaffected), Applied)
    assert (name in state.triggers) is keeps_running
