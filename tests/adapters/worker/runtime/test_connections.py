"""Steps use real clients for their connections and never reveal the keys."""

import pytest

from molecule.config import Limits
from molecule.connector_base.http.connector import Http
from molecule.connector_base.support.target_errors import missing_library
from molecule.connectors.file.connector import File
from molecule.definition import package
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from tests.components.builders import REGISTRY
from tests.fakes.executions import a_process, documents
from tests.fakes.node_side import NodeSide, Owners
from tests.fakes.target import Target

SECRET = "hunter2-hunter2-hunter2-hunter2!"
SEALED = """
  - id: hide
    type: data.encrypt
    connection: key
    from: iban
    encoding: base64
    output: {into: iban}
  - {id: sign, type: data.sign, connection: key, from: iban, output: {into: signature}}
  - {id: check, type: data.verify, connection: key, from: iban, signature: signature}
  - id: show
    type: data.decrypt
    connection: key
    from: iban
    encoding: base64
    charset: utf-8
    output: {into: iban}
"""
FETCH = (
    "  - {id: get, type: http.download, connection: desk, path: /a, to_connection: box, to: a}\n"
)


def packages(steps: str) -> ProcessCache:
    """With one version, called v1."""
    files = {
        "processes/p.yaml": f"molecule: 2\nprocess: p\nsteps:\n{steps}",
        "connections/key.yaml": "connection: key\nconnector: data\n",
        "connections/desk.yaml": "connection: desk\nconnector: http\n",
        "connections/box.yaml": "connection: box\nconnector: file\n",
        "environments/test.yaml": """
            environment: test
            connections:
              key: {credential: "env:MOLECULE_TEST_KEY"}
              desk: {base_url: "http://desk.invalid"}
              box: {root: /srv/box}
        """,
    }
    made = package.build({path: text.encode() for path, text in files.items()}, "test", REGISTRY)
    assert made.findings == ()
    found = ProcessCache(REGISTRY, Limits())
    found.put("v1", made.versions[0].package)
    found.put("environment:test", made.environment_settings)
    return found


@pytest.mark.parametrize(
    ("key", "state", "code"),
    [
        (SECRET, "COMPLETED", ""),
        (SECRET[1:], "FAILED", "bad_key"),
        ("", "FAILED", "invalid_config"),
    ],
)
async def test_an_encryption_key_works_and_never_appears_in_any_output(
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
    key: str,
    state: str,
    code: str,
) -> None:
    monkeypatch.setenv("MOLECULE_TEST_KEY", key)
    recorded: list[bytes] = []

    def hear(message: w.FromWorker) -> None:
        recorded.append(message.SerializeToString())

    node = NodeSide(before=hear)
    owners = Owners(a_process("steps: [{id: it, type: stop}]"), documents({"iban": "DE02"}), node)
    owners.packages = packages(SEALED)  # type: ignore[assignment]  # it opens what it was given
    ended = await owners.run()
    assert (ended.state, ended.error_code) == (state, code)
    if state == "COMPLETED":
        assert node.results()[0].value["iban"] == "DE02"
    result = b"".join((*recorded, *node.store.values(), *map(str.encode, capfd.readouterr())))
    assert recorded
    assert SECRET[1:].encode() not in result


async def test_a_step_with_two_connections_gets_both_clients() -> None:
    opened = packages(FETCH).open("v1", "test")
    first, second = await opened.client_of(opened.process.definition.steps[0])
    assert isinstance(first, Http)
    assert isinstance(second, File)
    await opened.clients.close()


async def test_the_error_code_of_a_connection_that_cannot_open_reaches_the_process(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Before, each was `step_error`, which no `catch` can tell from another."""

    async def without_library(_opened: object, _connection: str | None) -> Target:
        raise missing_library("kafka", "aiokafka")

    process = a_process("steps: [{id: tell, type: target.tell}]")
    found = Owners(process, documents({"n": 1}), NodeSide())
    monkeypatch.setattr(type(found.packages.open("", "")), "client", without_library)
    ended = await found.run()
    assert (ended.state, ended.error_code) == ("FAILED", "missing_library")
    assert "with the `kafka` extra" in ended.error
