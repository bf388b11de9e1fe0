"""A voter refuses the files of another one, and takes its own when they are swapped back."""

from pathlib import Path

import pytest

from chaos.faults.swapped_files import SWAPS
from molecule.model.errors import DamagedData
from molecule.raft.model.settings import RaftLimits
from molecule.raft.runtime.data_directory import open_data_directory

NODES = ("n1", "n2")


def opened(folder: Path, node: str) -> None:
    small = RaftLimits(segment_bytes=2**18)
    open_data_directory(
        folder / node, cluster="local", node=node, voters=NODES, new_birth=node, bounds=small
    ).close()


@pytest.mark.parametrize("what", SWAPS)
def test_swapped_files_are_refused_until_they_are_swapped_again(tmp_path: Path, what: str) -> None:
    for node in NODES:
        opened(tmp_path, node)

    SWAPS[what](tmp_path / "n1", tmp_path / "n2")

    for node, other in (NODES, NODES[::-1]):
        with pytest.raises(DamagedData, match=f"belongs to node '{other}'"):
            opened(tmp_path, node)
    SWAPS[what](tmp_path / "n1", tmp_path / "n2")
    for node in NODES:
        opened(tmp_path, node)
