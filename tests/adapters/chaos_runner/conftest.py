"""What tests of disks share."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from chaos.runner import volumes
from chaos.runner.volumes import Volume


@pytest.fixture
def volume(tmp_path: Path) -> Iterator[Volume]:
    made = volumes.make(tmp_path / "n1")
    yield made
    if made.root.is_mount():
        volumes.force_unmount(made.root)
