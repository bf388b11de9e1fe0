"""Disks of real nodes fill to the last byte while `once` steps run; what was accepted goes on.

Each voter has a small volume of its own, so a filled disk here is a filled disk.
"""

import contextlib
import os
from collections.abc import AsyncIterator
from contextlib import ExitStack
from pathlib import Path

import pytest
import pytest_asyncio

from molecule.cli.client.polling import poll_until
from tests.cluster import processes
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success
from tests.cluster.readiness import out_of_service
from tests.fakes.volumes import small_volume

pytestmark = pytest.mark.asyncio(loop_scope="session")

MB = 1024 * 1024
SETTINGS = {
    "MOLECULE_HEADROOM__RESERVE_BYTES_MIN": str(24 * MB),
    "MOLECULE_HEADROOM__RESERVE_HELD_FROM_PERCENT": "0",
    "MOLECULE_HEADROOM__MEASURE_EVERY_MS": "100",
}


class OnSmallVolumes(Cluster):
    """Mounts a volume for each data folder before the first start."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.mounted = ExitStack()
        self._is_mounted = False

    async def start_all(self) -> None:
        if not self._is_mounted:
            self._is_mounted = True
            for place in self.local.files.nodes:
                self.mounted.enter_context(small_volume(place.data, megabytes=160))
        await super().start_all()

    async def apply(self) -> None:
        """A disk takes a while to be filled: after five seconds the call would be in doubt."""
        files = processes.repository(target=self.recorder.url, inbox=self.inbox)
        files["processes/blind.yaml"] = files["processes/blind.yaml"].replace("5s", "60s")
        await self.deployed(files, processes.ENVIRONMENT)

    def fill(self, node: str, name: str, *, leave: int = 0) -> Path:
        """Take the room that is left on a voter's volume, but for `leave` bytes."""
        data = next(place.data for place in self.local.files.nodes if place.id == node)
        filler = data / name
        with filler.open("wb", buffering=0) as file, contextlib.suppress(OSError):
            while (free := _free(data) - leave) > 0:
                file.write(b"x" * min(MB, free))
        return filler


def _free(folder: Path) -> int:
    volume = os.statvfs(folder)
    return volume.f_bavail * volume.f_frsize


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def small(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[OnSmallVolumes]:
    """Three nodes on volumes of 160 MB."""
    before = dict(os.environ)
    os.environ.update(SETTINGS)
    cluster = OnSmallVolumes(tmp_path_factory.mktemp("small"))
    try:
        async with cluster:
            yield cluster
    finally:
        cluster.mounted.close()
        os.environ.clear()
        os.environ.update(before)


async def _becomes(cluster: Cluster, level: str) -> None:
    """Wait until every node knows this level of the fullest voter."""

    async def look() -> bool | None:
        answers = [await cluster.get("/api/v1/retention", at=node) for node in NODES]
        return all(answer.json().get("level") == level for answer in answers) or None

    await poll_until(look, what=f"the level {level}", within_s=120)


async def _end_a_once_step_while_disks_fill(
    small: OnSmallVolumes, name: str, full: tuple[str, ...]
) -> list[Path]:
    await small.start_all()
    # Most of it before, so that the last bytes go while the request is under way.
    fillers = [small.fill(node, "filler", leave=12 * MB) for node in full]
    with small.recorder.hold(name, after_effect=True) as hold:
        execution = await small.accepted("blind", name)
        await hold.reached()
        fillers += [small.fill(node, "filler of the rest") for node in full]
    await small.all_completed([execution])
    assert small.recorder.count(name) == 1
    return fillers


async def test_one_full_disk_only_takes_its_voter_out_of_service(small: OnSmallVolumes) -> None:
    name, full = small.name("one"), await small.leader()
    fillers = await _end_a_once_step_while_disks_fill(small, name, (full,))
    assert "its disk is full" in await out_of_service(small, full)
    healthy = await small.leader(other_than=full)
    refused = await small.submit("blind", f"{name}.refused", at=full)
    assert (refused.status_code, refused.json()["code"]) == (503, "draining"), refused.text
    # The other program also takes the reserve, so the voter cannot store the log or documents.
    for number in range(12):
        fillers.append(small.fill(full, f"filler {number}"))
        answer = await small.submit("once", f"{name}.{number}", at=healthy, text="x" * MB)
        assert answer.status_code == 202, answer.text
        await small.ended(answer.json()["execution"], at=healthy)
        assert small.recorder.count(f"{name}.{number}") == 1
    for filler in fillers:
        filler.unlink()
    await small.start_all()
    await small.all_completed([await small.accepted("once", f"{name}.after", at=full)])


async def test_once_steps_end_on_full_disks_and_nothing_new_enters(small: OnSmallVolumes) -> None:
    name = small.name("full")
    fillers = await _end_a_once_step_while_disks_fill(small, name, NODES)
    await _becomes(small, "no_submissions")
    await small.start_all()  # With no healthy node to take over, all stay ready.
    refused = await small.submit("blind", f"{name}.refused")
    assert refused.status_code == 507, refused.text
    assert refused.json()["limit"] == "submissions_refused_percent"
    await retry_until_success(lambda: small.post("/api/v1/retention/purge", {"older_than_ms": 0}))
    for filler in fillers:
        filler.unlink()
    await _becomes(small, "roomy")
    after = await small.accepted("once", f"{name}.after")
    await small.all_completed([after])
