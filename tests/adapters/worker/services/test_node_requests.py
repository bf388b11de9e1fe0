"""How a worker answers requests while its machine is out of resources."""

import errno

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import Unavailable
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests


@pytest.mark.parametrize("lack", [MemoryError(), OSError(errno.EMFILE, "too many open files")])
async def test_a_lack_that_passes_is_no_fault_of_the_request(
    lack: Exception, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else the node would refuse it for good, and the caller would give up."""

    def build(*_: object, **__: object) -> None:
        raise lack

    monkeypatch.setattr(package, "build", build)
    registry = discover(extensions=False)
    asked = w.WorkerRequest(number=3, build=w.BuildPackage(environment="dev"))
    reply = await node_requests.handle_request(
        asked, ProcessCache(registry, Limits()), registry, Limits()
    )
    assert (reply.number, reply.code) == (3, Unavailable.code)


async def test_a_file_that_an_extension_misses_is_named(monkeypatch: pytest.MonkeyPatch) -> None:
    """Asked again it would miss it again."""

    def build(*_: object, **__: object) -> None:
        raise FileNotFoundError(errno.ENOENT, "No such file or directory", "rates.csv")

    monkeypatch.setattr(package, "build", build)
    registry = discover(extensions=False)
    asked = w.WorkerRequest(number=3, build=w.BuildPackage(environment="dev"))
    reply = await node_requests.handle_request(
        asked, ProcessCache(registry, Limits()), registry, Limits()
    )
    assert reply.code == "internal"
    assert "rates.csv" in reply.message
