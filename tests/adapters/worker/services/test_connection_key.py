"""Triggers share a folder's listing only if their connections are the same in every respect."""

from unittest.mock import Mock

from molecule.config import Limits
from molecule.definition import package
from molecule.worker.services.trigger_runner import _connection_key
from tests.components.builders import REGISTRY

PROCESS = """molecule: 2
process: %s
trigger:
  type: ftp.watch
  connection: inbox
  pattern: "*.csv"
  after: {completed: {move: done/}, failed: {move: failed/}}
steps: [{id: a, type: stop}]
"""


def key(process: str = "a", environment: str = "dev", root: str = "/in", secret: int = 1) -> object:
    files = {
        f"processes/{process}.yaml": PROCESS % process,
        "connections/inbox.yaml": "connection: inbox\nconnector: ftp\n",
        f"environments/{environment}.yaml": f"environment: {environment}\nconnections:\n"
        f"  inbox: {{host: 127.0.0.1, user: anna, password: login, root: {root}}}\n",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    built = package.build(encoded, environment, REGISTRY, Limits())
    assert built.versions, built.findings
    runnable = package.open_package(
        built.versions[0].package, built.environment_settings, REGISTRY, Limits()
    )
    credentials = Mock(versions=lambda _, names: (secret,) * len(names))
    return _connection_key(Mock(process=runnable, credentials=credentials), "inbox")


def test_the_key_depends_on_everything_but_the_process() -> None:
    assert key() == key(process="b")
    assert len({key(), key(environment="prod"), key(root="/other"), key(secret=2)}) == 4
