"""`cluster backup` waits for the end of a backup, and no longer."""

import orjson
import pytest

from molecule.cli.commands import backup
from molecule.model.errors import NoLeader
from molecule.wire.v1.door_pb2 import ActRequest, ReadReply
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell

DRAINING = {"up": True, "draining": True, "drained": False, "held": 3, "triggers": 0}
LAST = {"name": "molecule-1.backup", "under_way": False}


@pytest.fixture(autouse=True)
def _at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backup, "_PAUSE_S", 0)


def test_a_backup_that_failed_behind_the_answer_is_not_waited_for(
    shell: Shell, service: FakeGatewayService
) -> None:
    """A large one on a disk that is full, say: nothing tells but the log of its node."""
    service.resources |= {"last_backup/": LAST, "backup/": {**LAST, "under_way": True}}
    result = shell.run("cluster", "backup", "--timeout", "60s")
    assert result.code == 1
    assert result.stderr.startswith("error: the backup failed\n")


def test_a_backup_that_some_node_still_makes_is_waited_for(
    shell: Shell, service: FakeGatewayService
) -> None:
    busy = {**LAST, "under_way": True}
    service.resources |= {"last_backup/": busy, "backup/": busy}
    result = shell.run("cluster", "backup", "--timeout", "300ms")
    assert result.stderr.startswith("error: the backup has not finished yet\n")


def test_behind_one_address_the_node_that_makes_it_may_answer_seldom(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    service.resources |= {"last_backup/": LAST, "backup/": {**LAST, "under_way": True}}
    looks = iter(range(1_000))

    def of_another_node(_: object) -> bool:
        if next(looks) == 40:
            service.resources["last_backup/"] = {**LAST, "name": "molecule-2.backup"}
        return False

    monkeypatch.setattr(backup, "_is_backup_running", of_another_node)
    assert shell.run("cluster", "backup", "--timeout", "60s").code == 0


@pytest.mark.parametrize("words", [("cluster", "backup"), ("node", "drain", "n1")])
def test_losing_the_cluster_while_waiting_reports_that_the_operation_continues(
    shell: Shell,
    service: FakeGatewayService,
    monkeypatch: pytest.MonkeyPatch,
    words: tuple[str, ...],
) -> None:
    async def begin(_request: ActRequest, *, timeout_s: float) -> ReadReply:
        assert timeout_s
        begun = len(service.calls) > 1 or words[0] == "node"
        service.calls.append(None)
        if len(service.calls) > 2:
            raise NoLeader("electing")
        return ReadReply(json=orjson.dumps({**DRAINING, **LAST, "under_way": begun}))

    monkeypatch.setattr(service, "act", begin)
    monkeypatch.setattr(backup, "_is_backup_running", lambda _: True)
    service.down = NoLeader("electing")
    result = shell.run(*words, "--timeout", "60s")
    assert (
        result.code,
        "the operation continues in the cluster; check it with: molecule" in result.stderr,
    ) == (3, True)
