"""The product recovers from every state of a crash, and a product that forgot a sync would not."""

import functools

import pytest
import structlog

from chaos.crashpoints import campaign
from chaos.crashpoints.campaign import CrashState
from chaos.crashpoints.disk_model import POWER_LOST
from chaos.crashpoints.main import POINTS_MIN, unavailable_reason
from chaos.crashpoints.scripts import SCRIPTS
from chaos.crashpoints.strace_parser import Operation, Sync

# Of the steps of a script; with fewer the record would miss what the script says.
TOLD_MIN = 8
_REFUSAL = unavailable_reason()
pytestmark = [pytest.mark.server, pytest.mark.skipif(bool(_REFUSAL), reason=_REFUSAL or "-")]


@functools.cache
def recorded(script: str) -> tuple[str, tuple[Operation, ...]]:
    folder, made = campaign.trace_script(script)
    return folder, tuple(made)


def after_power_losses(script: str, folder: str, made: list[Operation]) -> list[CrashState]:
    """Of each state that only a loss of all that was not synced can leave, the first."""
    chosen: dict[object, CrashState] = {}
    for case in campaign.crash_states(script, folder, made):
        if case.image.kind == POWER_LOST:
            chosen.setdefault((case.image.key, case.started, case.done), case)
    return list(chosen.values())


def test_a_journal_recovers_from_every_state() -> None:
    result = campaign.run("journal")

    assert result.violations == []
    assert result.points >= POINTS_MIN["journal"]


def test_recovery_logs_go_to_stderr_and_not_into_the_printed_result(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def telling(case: CrashState) -> str:
        structlog.get_logger().warning("journal_end_lost", point=case.point)
        return ""

    monkeypatch.setattr(campaign, "check_state", telling)
    campaign.run("journal")

    printed = capsys.readouterr()
    assert printed.out == ""
    assert "journal_end_lost" in printed.err


@pytest.mark.parametrize("script", sorted(SCRIPTS))
def test_acknowledged_writes_survive_a_power_loss(script: str) -> None:
    folder, made = recorded(script)
    cases = after_power_losses(script, folder, list(made))

    assert [text for case in cases if (text := campaign.check_state(case))] == []
    result = {case.done for case in cases}
    assert {0, 1} <= result
    assert len(result) >= TOLD_MIN


@pytest.mark.parametrize(
    ("script", "forgotten"),
    [
        ("journal", "/0000000001.segment"),
        ("journal", "/journal"),
        ("data-folder", "/identity.json.new"),
        ("data-folder", "/CURRENT.new"),
        ("data-folder", "/data"),
        ("data-folder", "/generations"),
        ("documents", ".new"),
        ("documents", "/documents.db-wal"),
        ("documents", "/documents"),
        ("documents", "/files"),
        ("state", "/state.db-wal"),
        ("state", "/state.db.creating"),
        ("state", "/files"),
        ("voter", "/files"),
        ("voter", "/state.db-wal"),
        ("voter", "/documents.db-wal"),
        ("voter", "/journal"),
        ("outbox", "/files"),
        ("outbox", "/late"),
        ("outbox", ".part"),
    ],
)
def test_a_sync_that_is_forgotten_is_found(script: str, forgotten: str) -> None:
    folder, made = recorded(script)
    without = [one for one in made if not (isinstance(one, Sync) and one.path.endswith(forgotten))]
    assert len(without) < len(made)

    cases = after_power_losses(script, folder, without)

    assert any(campaign.check_state(case) for case in cases)
