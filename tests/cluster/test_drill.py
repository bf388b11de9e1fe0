"""The disaster drill of the docs does what its page says."""

import asyncio
import os
import sys

from tests.tidy.source import ROOT

DRILL = ROOT / "docs" / "operations" / "disaster-drill.sh"


async def test_a_lost_cluster_comes_back_from_its_backup() -> None:
    environ = {**os.environ, "MOLECULE": f"{sys.executable} -m molecule", "PYTHONPATH": str(ROOT)}
    drill = await asyncio.create_subprocess_exec(
        "sh", DRILL, env=environ, stdout=asyncio.subprocess.PIPE, stderr=asyncio.subprocess.STDOUT
    )
    async with asyncio.timeout(600):
        text = (await drill.communicate())[0].decode()
    assert drill.returncode == 0, text
    assert "recovery point" in text.splitlines()[-1], text
    assert "COMPLETED" in text, text
