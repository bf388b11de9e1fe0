"""A node that finds its data damaged says so, and nothing else."""

import gc
from pathlib import Path

import pytest

from molecule.config import NodeConfig, TlsFiles
from molecule.model.errors import DamagedData
from molecule.node.wiring.startup import open_data
from tests.adapters.storage.builders import a_row, marked


async def test_a_state_that_cannot_be_read_leaves_nothing_open_behind_its_message(
    tmp_path: Path,
) -> None:
    nothing = TlsFiles(ca="", certificate="", key="")
    config = NodeConfig(id="n1", data=str(tmp_path / "data"), tls=nothing, admin_token_file="")
    opened = await open_data(config)
    opened.store.stage(marked(3, rows=(a_row("a"), a_row("b"))))
    await opened.store.flush()
    await opened.close()

    with pytest.raises(DamagedData, match="is damaged"):
        await open_data(config)
    # What was left open would be closed now, in a thread that may not, and print a traceback.
    gc.collect()
