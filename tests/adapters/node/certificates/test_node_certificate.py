"""Credentials by the door: sealed before they are proposed, told by no answer, planned for."""

import json
from typing import Any

import pytest

from molecule.api.http.retry import should_retry
from molecule.cli.local.cluster_folder import new_master_key
from molecule.cluster.state.credential import CredentialName
from molecule.cluster.views import credential_views
from molecule.model.errors import (
    Conflict,
    CredentialUnavailable,
    InvalidInput,
    LimitExceeded,
    NotFound,
    Unauthenticated,
)
from molecule.node.documents.package_cache import PackageCache, StoredPackages
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.doors import Call, Doors
from tests.adapters.node.one_node import ENVIRONMENT, SETTINGS_DIGEST, OneNode
from tests.adapters.node.site import DEV, Site

VALUE = "found-nowhere-else"
NAME = "test/crm-token"


async def put(doors: Doors, value: str = VALUE, name: str = NAME, **fields: Any) -> Any:
    return await doors.act("credential_set", name, value=value, **fields)


def opened(doors: Doors, name: str = "crm-token") -> str:
    """The value, as a worker would have it."""
    (known,) = (
        one
        for one in credential_views.encrypted_for_workers(doors.node.state, ENVIRONMENT).credentials
        if one.name == name
    )
    return doors.vault.unseal(
        known.sealed, environment=ENVIRONMENT, name=name, version=known.version
    )


async def test_a_value_goes_in_and_never_comes_out(doors: Doors) -> None:
    answers = [await put(doors), await doors.read("credentials")]
    assert opened(doors) == VALUE
    (seen,) = answers[1]["items"]
    assert (seen["credential"], seen["actor"]) == ("crm-token", "token:admin")
    answers.append(await doors.act("credential_delete", NAME))
    assert VALUE not in json.dumps(answers)
    assert (await doors.read("credentials", environment=ENVIRONMENT))["items"] == []
    with pytest.raises(NotFound, match="test has no credential crm-token"):
        await doors.act("credential_delete", NAME)


async def test_rotation_needs_one_that_is_there(doors: Doors) -> None:
    with pytest.raises(NotFound, match="set it first"):
        await put(doors, **{"if": "present"})
    await put(doors, **{"if": "absent"})
    with pytest.raises(Conflict, match="rotate it"):
        await put(doors, **{"if": "absent"})
    await put(doors, "newer", **{"if": "present"})
    assert opened(doors) == "newer"


async def test_what_cannot_be_kept_is_refused_by_name_and_limit(doors: Doors) -> None:
    with pytest.raises(InvalidInput, match="for example crm-token"):
        await put(doors, name="test/CRM Token")
    allowed = doors.node.limits.credential_bytes_max
    with pytest.raises(LimitExceeded, match="credential_bytes_max"):
        await put(doors, "x" * (allowed + 1))
    await put(doors, "x" * allowed)
    assert opened(doors) == "x" * allowed


async def test_nobody_sets_one_without_the_right(doors: Doors) -> None:
    asked = d.ActRequest(action="credential_set", id=NAME, json=b'{"value": "v"}')
    with pytest.raises(Unauthenticated, match=r"credential\.set"):
        await doors.door.Act(asked, Call())


async def test_another_master_key_takes_over_for_all(doors: Doors) -> None:
    await put(doors)
    await put(doors, "other", "test/db")
    old = doors.master_key.read_text()
    doors.master_key.write_text(new_master_key() + old)
    told = await doors.act("credential_wrap", "")
    assert told == {"master_key": doors.vault.encryption_key_id, "wrapped": 2}
    assert (await doors.act("credential_wrap", ""))["wrapped"] == 0
    doors.master_key.write_text(doors.master_key.read_text().splitlines()[0])
    assert (opened(doors), opened(doors, "db")) == (VALUE, "other")


async def test_a_node_without_the_master_key_says_what_to_do(doors: Doors) -> None:
    doors.master_key.unlink()
    with pytest.raises(CredentialUnavailable, match="the same key as the other nodes") as refused:
        await put(doors)
    assert not should_retry(refused.type, repeat_unknown=True), "a gateway would hold its caller"
    assert not doors.node.state.credentials


async def test_under_a_leader_of_an_earlier_version_nothing_is_proposed(doors: Doors) -> None:
    doors.node.state.rules_version = 3
    index = doors.node.state.index
    with pytest.raises(Conflict, match="upgrade all nodes first"):
        await put(doors)
    assert doors.node.state.index == index


async def test_workers_get_them_before_an_order_and_never_older_ones(doors: Doors) -> None:
    node = doors.node
    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    packages = PackageCache.for_voter(stored, node.limits)
    run = w.RunExecution(
        process="orders",
        version="v1",
        environment=ENVIRONMENT,
        environment_digest=SETTINGS_DIGEST,
        credentials_version=1,
    )
    with pytest.raises(NotFound, match="credentials:test"):
        await packages.needed_by(w.ToWorker(run=run))
    await put(doors)
    volatile = w.RunVolatile(process="orders", version="v1", environment=ENVIRONMENT)
    asked = w.ToWorker(request=w.WorkerRequest(volatile=volatile))
    for order in (w.ToWorker(run=run), asked):
        sealed = (await packages.needed_by(order))[-1]
        assert sealed.version == f"credentials:{ENVIRONMENT}"
        (told,) = w.SealedCredentials.FromString(sealed.content).credentials
        assert told.version == 1
        assert VALUE.encode() not in sealed.content


async def test_a_plan_tells_which_credentials_are_missing(node: OneNode) -> None:
    site = Site(node)
    settings = DEV.replace('"https://desk.dev"', '"https://desk.dev", credential: desk-token')
    desk = "connection: desk\nconnector: http\nauth: {type: bearer}\n"

    async def missing() -> Any:
        plan = await site.plan(settings=settings, desk=desk)
        return next(one for one in plan["processes"] if one["process"] == "orders")["missing"]

    (told,) = await missing()
    assert told.startswith("the credential desk-token is not set in dev: molecule credential set")
    doors = Doors(node)
    await put(doors, name="dev/desk-token")
    assert CredentialName("dev", "desk-token") in node.state.credentials
    assert await missing() == []
