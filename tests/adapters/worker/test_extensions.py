"""What a worker reports about installed extensions."""

import asyncio
import os
import sys
from pathlib import Path

import orjson

from molecule.config import NodeConfig, TlsFiles
from tests.tidy.source import ROOT


async def test_a_worker_names_the_extension_that_it_cannot_load(tmp_path: Path) -> None:
    info = tmp_path / "crm_of_ours-1.0.dist-info"
    info.mkdir()
    (info / "METADATA").write_text("Name: crm-of-ours\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text("[molecule.components]\ncrm = crm_of_ours\n")
    (tmp_path / "crm_of_ours.py").write_text("import a_library_that_nobody_has\n")
    nothing = TlsFiles(ca="", certificate="", key="")
    config = NodeConfig(id="n1", data=str(tmp_path / "data"), tls=nothing, admin_token_file="")
    worker = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule.worker"),
        env={
            **os.environ,
            "PYTHONPATH": os.pathsep.join((str(tmp_path), str(ROOT))),
            "MOLECULE_NODE_CONFIG": config.model_dump_json(),
            "MOLECULE_SUPERVISOR_PID": str(os.getpid()),
            "MOLECULE_WORKER": "w1",
        },
        stderr=asyncio.subprocess.PIPE,
    )
    _, actual = await worker.communicate()
    result = orjson.loads(actual.splitlines()[0])
    assert (result["msg"], result["level"]) == ("components_refused", "error")
    assert "cannot load the extension crm (crm_of_ours)" in result["reason"]
    assert "a_library_that_nobody_has" in result["reason"]
