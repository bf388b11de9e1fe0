"""A worker checks the keys of a listener's callers, because only workers read secrets."""

import hmac

import pytest

from molecule.component import registry
from molecule.config import Limits
from molecule.definition import package
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests

REGISTRY = registry.discover(extensions=False)
BODY = b'{"a": 1}'


def packages(trigger: str) -> ProcessCache:
    """With one version, called v1."""
    files = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\ntrigger: {{{trigger}}}\n"
        "steps: [{id: s, type: stop}]\n",
        "connections/key.yaml": "connection: key\nconnector: data\n",
        "environments/test.yaml": "environment: test\nconnections:\n"
        '  key: {credential: "env:MOLECULE_TEST_KEY", previous: "env:MOLECULE_TEST_OLD"}\n',
    }
    made = package.build({path: text.encode() for path, text in files.items()}, "test", REGISTRY)
    assert made.findings == ()
    found = ProcessCache(REGISTRY, Limits())
    found.put("v1", made.versions[0].package)
    found.put("environment:test", made.environment_settings)
    return found


async def asked(trigger: str, headers: dict[str, str]) -> w.WorkerReply:
    came = w.CameRequest(headers=headers, body=BODY)
    door = w.EvaluateDoor(process="p", version="v1", environment="test", came=came)
    request = w.WorkerRequest(number=7, door=door)
    opened = packages(trigger)
    reply = await node_requests.handle_request(request, opened, REGISTRY, Limits())
    await opened.close()
    return reply


SIGNED = "type: http.listen, path: /a, auth: hmac, connection: key, signature: x-s"


@pytest.mark.parametrize(
    ("key", "code"), [(b"new", ""), (b"old", ""), (b"other", "unauthenticated")]
)
async def test_both_keys_count_while_they_change(
    monkeypatch: pytest.MonkeyPatch, key: bytes, code: str
) -> None:
    monkeypatch.setenv("MOLECULE_TEST_KEY", "new")
    monkeypatch.setenv("MOLECULE_TEST_OLD", "old")
    reply = await asked(SIGNED, {"x-s": hmac.digest(key, BODY, "sha256").hex()})
    assert (reply.number, reply.code) == (7, code)


async def test_a_key_that_is_not_there_lets_nobody_in(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("MOLECULE_TEST_KEY", raising=False)
    reply = await asked(SIGNED, {"x-s": hmac.digest(b"", BODY, "sha256").hex()})
    assert reply.code == "invalid_config"


async def test_a_key_check_for_a_listener_without_a_key_returns_not_found() -> None:
    assert (await asked("type: http.listen, path: /a", {})).code == "not_found"
