"""A rejected password is tried once, until time passes or the credential changes."""

import asyncio

import pytest

from molecule.definition import package
from molecule.definition.resources.build_results import Connection
from molecule.engine.protocol.failures import Failure
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.worker.security.login_backoff import LoginBackoff
from tests.adapters.worker.security.test_credential_store import give, packages
from tests.adapters.worker.services.test_trigger_runner import Heard, a_trigger
from tests.components.builders import REGISTRY
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, Owners

REJECTION = Failure(ErrorClass.PERMANENT, "credential", "wrong password", is_login_rejected=True)


def test_the_pause_grows_and_ends_when_a_local_secret_changes():
    secret, minute, logins = "old", 0, []
    backoff = LoginBackoff(lambda: secret, lambda: 60 * minute)
    for minute in range(200):
        secret = "old" if minute < 170 else "new"
        try:
            backoff.check()
        except StepError:
            continue
        logins.append(minute)
        backoff.record(REJECTION)
    assert logins == [0, 15, 45, 105, 165, 170]


@pytest.mark.parametrize(
    ("outcome", "logins"), [(REJECTION, 1), (None, 20), (Failure(ErrorClass.DATA, "", ""), 20)]
)
async def test_concurrent_requests_wait_for_the_first_login(outcome, logins):
    backoff = LoginBackoff(str)

    async def request():
        await backoff.admit()
        await asyncio.sleep(0)
        backoff.record(outcome)

    results = await asyncio.gather(*(request() for _ in range(20)), return_exceptions=True)
    assert results.count(None) == logins


@pytest.mark.parametrize("is_trigger_first", [True, False])
async def test_steps_and_triggers_try_each_version_of_a_password_once(
    monkeypatch, is_trigger_first
):
    logins = []

    def reject(connection, credential):
        logins.append(credential("sign-key"))
        raise StepError("login failed", error_class=ErrorClass.PERMANENT, error_code="credential")

    files = {
        "processes/p.yaml": b"molecule: 2\nprocess: p\n"
        b"trigger: {type: redis, connection: r, stream: a}\n"
        b"steps: [{id: a, type: redis.publish, connection: r, stream: b}]",
        "connections/r.yaml": b"{connection: r, connector: redis}",
        "environments/test.yaml": b"environment: test\n"
        b"connections: {r: {url: 'rediss://127.0.0.1', password: sign-key}}",
    }
    cache, built = packages(), package.build(files, "test", REGISTRY)
    cache.put("v1", built.versions[0].package)
    cache.put("environment:test", built.environment_settings)
    monkeypatch.setattr(Connection, "client", reject)

    async def run_trigger():
        trigger = a_trigger(Heard())
        trigger._packages = cache
        with pytest.raises(StepError) as raised:
            await trigger._run_once()
        return raised.value.message

    async def run_step():
        owners = Owners(a_process("steps: [{id: a, type: stop}]"), documents(1), NodeSide())
        owners.packages = cache
        ended = await owners.run()
        assert (ended.state, ended.error_code) == ("FAILED", "credential")
        return ended.error

    for version in (1, 2):
        give(cache, version, f"password-{version}")
        await (run_trigger if is_trigger_first else run_step)()
        for run in (run_trigger, run_step):
            assert "login failed; to avoid locking the account" in await run()
    assert logins == ["password-1", "password-2"]
