"""The file that keeps a voter with a damaged keyed store from starting again.

A restart would not repair the store, and it may take a long scan to find the damage again.
"""

import contextlib
from pathlib import Path
from typing import Final

from molecule.model.errors import DamagedData

FILE: Final = "KEYED_STORE_DAMAGED"


class KeyedStoreDamaged(DamagedData):
    """The keyed store of this voter has lost or changed an entry."""

    def __init__(self, problem: str) -> None:
        super().__init__(
            f"the keyed store is damaged: {problem}. This voter could repeat requests that were "
            "already sent, so starting it again does not help. Check its disk, and replace the "
            "voter with an empty data directory; if it is the only voter, restore a backup"
        )
        self.problem = problem


def write(state_file: Path, damage: KeyedStoreDamaged) -> None:
    """Record the damage next to the state file, if the disk allows it."""
    # Without the file, the next start finds the damage by reading or scanning the store.
    with contextlib.suppress(OSError):
        state_file.with_name(FILE).write_text(damage.problem, encoding="utf-8")


def read(state_file: Path) -> KeyedStoreDamaged | None:
    """Return the damage that an earlier run has found, if any."""
    try:
        problem = state_file.with_name(FILE).read_text(encoding="utf-8", errors="replace")
    except FileNotFoundError:
        return None
    return KeyedStoreDamaged(problem)
