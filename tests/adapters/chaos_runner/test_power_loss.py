"""A disk that loses its power keeps what was synced, and nothing else."""

import pytest

from chaos.faults import power_loss
from chaos.faults.base import NotConfirmed
from chaos.runner import volumes
from chaos.runner.volumes import Volume
from molecule.raft.persistence.disk_files import replace_file

_REFUSAL = volumes.unavailable_reason()
pytestmark = pytest.mark.skipif(bool(_REFUSAL), reason=_REFUSAL or "-")


async def test_a_power_loss_reverts_an_overwrite_that_was_not_synced(volume: Volume) -> None:
    journal = volume.root / "data" / "journal"
    replace_file(journal, b"synced")
    with journal.open("r+b") as file:
        file.write(b"forgot")

    power_loss.cut_power(volume)
    await power_loss.power_on(volume)

    assert journal.read_bytes() == b"synced"
    assert power_loss.lost_bytes(volume) > 0


def test_a_disk_that_forgot_nothing_confirms_nothing(
    volume: Volume, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Volume, "lose_power", lambda _: None)

    power_loss.cut_power(volume)

    with pytest.raises(NotConfirmed, match="survived the power loss"):
        power_loss.lost_bytes(volume)
