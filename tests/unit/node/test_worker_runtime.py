"""A node asks the leader first when it fetches a package from the voters."""

from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from molecule.node.runtime import Runtime
from molecule.node.worker_runtime import WorkerRuntime
from molecule.wire.v1 import peer_pb2 as p


async def test_packages_are_asked_of_the_leader_first() -> None:
    asked: list[str] = []

    async def package_of_any(voters: Iterable[str], _request: p.PackageRequest) -> bytes:
        asked.extend(voters)
        return b"package"

    node: Any = SimpleNamespace(
        _addresses=SimpleNamespace(voters=("n1", "n2", "n3")),
        _leader_watch=SimpleNamespace(leader="n2"),
        _clients=SimpleNamespace(package_of_any=package_of_any),
    )
    assert await WorkerRuntime._fetch(node, p.PackageRequest()) == b"package"
    assert asked == ["n2", "n1", "n3"]


async def test_a_voter_asks_the_leader_first_for_what_is_damaged_here() -> None:
    """All orders to a worker wait for the answer, and a voter that is frozen gives none."""
    asked: list[str] = []

    async def package_of_any(voters: Iterable[str], _request: p.PackageRequest) -> bytes:
        asked.extend(voters)
        return b"package"

    node: Any = SimpleNamespace(
        _config=SimpleNamespace(id="n2"),
        _addresses=SimpleNamespace(voters=("n1", "n2", "n3")),
        _leader_id=lambda: "n3",
        _clients=SimpleNamespace(package_of_any=package_of_any),
    )
    assert await Runtime._fetch_remote_package(node, "version/orders/1", "package") == b"package"
    assert asked == ["n3", "n1"]
