"""Credentials are encrypted before they are proposed, never returned, and part of plans."""

import json
from typing import Any

import pytest

from molecule.api.http.retry import should_retry
from molecule.cli.local.cluster_folder import new_master_key
from molecule.cluster.state.records.credential import CredentialName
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
from tests.adapters.node.deployment_site import DEV, Site
from tests.adapters.node.gateway_fixture import GatewayFixture
from tests.adapters.node.one_node import ENVIRONMENT, SETTINGS_DIGEST, OneNode

VALUE = "found-nowhere-else"
NAME = "test/crm-token"


async def put(gateway: GatewayFixture, value: str = VALUE, name: str = NAME, **fields: Any) -> Any:
    return await gateway.act("credential_set", name, value=value, **fields)


def opened(gateway: GatewayFixture, name: str = "crm-token") -> str:
    """The value, as a worker would have it."""
    (known,) = (
        one
        for one in credential_views.encrypted_for_workers(
            gateway.node.state, ENVIRONMENT
        ).credentials
        if one.name == name
    )
    return gateway.vault.unseal(
        known.sealed, environment=ENVIRONMENT, name=name, version=known.version
    )


async def test_a_value_goes_in_and_never_comes_out(gateway: GatewayFixture) -> None:
    answers = [await put(gateway), await gateway.read("credentials")]
    assert opened(gateway) == VALUE
    (seen,) = answers[1]["items"]
    assert (seen["credential"], seen["actor"]) == ("crm-token", "token:admin")
    answers.append(await gateway.act("credential_delete", NAME))
    assert VALUE not in json.dumps(answers)
    assert (await gateway.read("credentials", environment=ENVIRONMENT))["items"] == []
    with pytest.raises(NotFound, match="test has no credential crm-token"):
        await gateway.act("credential_delete", NAME)


async def test_rotation_needs_one_that_is_there(gateway: GatewayFixture) -> None:
    with pytest.raises(NotFound, match="set it first"):
        await put(gateway, **{"if": "present"})
    await put(gateway, **{"if": "absent"})
    with pytest.raises(Conflict, match="rotate it"):
        await put(gateway, **{"if": "absent"})
    await put(gateway, "newer", **{"if": "present"})
    assert opened(gateway) == "newer"


async def test_a_credential_with_a_bad_name_or_oversized_value_is_refused(
    gateway: GatewayFixture,
) -> None:
    with pytest.raises(InvalidInput, match="for example crm-token"):
        await put(gateway, name="test/CRM Token")
    allowed = gateway.node.limits.credential_bytes_max
    with pytest.raises(LimitExceeded, match="credential_bytes_max"):
        await put(gateway, "x" * (allowed + 1))
    await put(gateway, "x" * allowed)
    assert opened(gateway) == "x" * allowed


async def test_setting_a_credential_requires_authentication(gateway: GatewayFixture) -> None:
    asked = d.ActRequest(action="credential_set", id=NAME, json=b'{"value": "v"}')
    with pytest.raises(Unauthenticated, match=r"credential\.set"):
        await gateway.service.act(asked)


async def test_another_master_key_takes_over_for_all(gateway: GatewayFixture) -> None:
    await put(gateway)
    await put(gateway, "other", "test/db")
    old = gateway.master_key.read_text()
    gateway.master_key.write_text(new_master_key() + old)
    result = await gateway.act("credential_wrap", "")
    assert result == {"master_key": gateway.vault.encryption_key_id, "wrapped": 2}
    assert (await gateway.act("credential_wrap", ""))["wrapped"] == 0
    gateway.master_key.write_text(gateway.master_key.read_text().splitlines()[0])
    assert (opened(gateway), opened(gateway, "db")) == (VALUE, "other")


async def test_a_node_without_the_master_key_says_what_to_do(gateway: GatewayFixture) -> None:
    gateway.master_key.unlink()
    with pytest.raises(CredentialUnavailable, match="the same key as the other nodes") as refused:
        await put(gateway)
    assert not should_retry(refused.type, repeat_unknown=True), "a gateway would hold its caller"
    assert not gateway.node.state.credentials


async def test_workers_get_them_before_an_order_and_never_older_ones(
    gateway: GatewayFixture,
) -> None:
    node = gateway.node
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
    await put(gateway)
    volatile = w.RunVolatile(process="orders", version="v1", environment=ENVIRONMENT)
    asked = w.ToWorker(request=w.WorkerRequest(volatile=volatile))
    for order in (w.ToWorker(run=run), asked):
        sealed = (await packages.needed_by(order))[-1]
        assert sealed.version == f"credentials:{ENVIRONMENT}"
        (result,) = w.SealedCredentials.FromString(sealed.content).credentials
        assert result.version == 1
        assert VALUE.encode() not in sealed.content


async def test_a_plan_tells_which_credentials_are_missing(node: OneNode) -> None:
    site = Site(node)
    settings = DEV.replace('"https://desk.dev"', '"https://desk.dev", credential: desk-token')
    desk = "connection: desk\nconnector: http\nauth: {type: bearer}\n"

    async def missing() -> Any:
        plan = await site.plan(settings=settings, desk=desk)
        return next(one for one in plan["processes"] if one["process"] == "orders")["missing"]

    (result,) = await missing()
    assert result.startswith("the credential desk-token is not set in dev: molecule credential set")
    gateway = GatewayFixture(node)
    await put(gateway, name="dev/desk-token")
    assert CredentialName("dev", "desk-token") in node.state.credentials
    assert await missing() == []
