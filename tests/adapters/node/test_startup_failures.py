"""A node process that is stopped during startup or cannot start."""

import os
import signal
import subprocess
import sys
from pathlib import Path

from molecule.config import NodeConfig, TlsFiles
from molecule.support import recent_log

ASKED_MEANWHILE = """
import asyncio, os, signal, sys
from pathlib import Path
from molecule.config import NodeConfig
from molecule.node import __main__ as node
from molecule.node.wiring.startup import LaunchParameters

async def asked_meanwhile(config):
    os.kill(os.getpid(), signal.SIGUSR1)
    raise SystemExit(7)

node.open_data = asked_meanwhile
launch = LaunchParameters(life="1", socket_path=Path(), secret="", control_fd=-1)
config = NodeConfig.model_validate_json(os.environ["MOLECULE_NODE_CONFIG"])
asyncio.run(node._run(config, launch, node.heap_upkeep.HeapUpkeep()))
"""
FAILING = """
import errno
from molecule import gateway
from molecule.model.errors import DamagedData, DiskFailed, InvalidConfig
from molecule.node import __main__ as node

late = errno.EADDRNOTAVAIL
errors = [
    DamagedData("a flipped byte"), DiskFailed("could not be read"),
    InvalidConfig("no such port"), InvalidConfig("the address is not there yet", errno=late),
]
for error in errors:
    async def run(*_):
        raise error
    node._run = gateway.run = run
    print(node.main(), gateway.main() if isinstance(error, InvalidConfig) else "")
"""


def started(script: str, data: Path) -> subprocess.CompletedProcess[str]:
    nothing = TlsFiles(ca="", certificate="", key="")
    config = NodeConfig(id="n1", data=str(data), tls=nothing, admin_token_file="")
    fields = {
        "MOLECULE_NODE_CONFIG": config.model_dump_json(),
        "MOLECULE_SUPERVISOR_PID": str(os.getpid()),
        **{f"MOLECULE_{name}": "1" for name in ("LIFE", "LOCAL_SECRET")},
        "MOLECULE_LOCAL_SOCKET": str(data / "node.sock"),  # The recent log is stored next to it.
        "MOLECULE_CONTROL_FD": "1",
    }
    return subprocess.run(
        [sys.executable, "-c", script],
        env={**os.environ, **fields},
        stdout=subprocess.PIPE,
        text=True,
        timeout=60,
        check=False,
    )


def test_a_pod_that_is_stopped_while_it_reads_its_data_does_not_kill_its_node(
    tmp_path: Path,
) -> None:
    """Killed, the node would be started again, and take work that nobody asks it to give back."""
    ended = started(ASKED_MEANWHILE, tmp_path)
    assert ended.returncode == 7, signal.Signals(-ended.returncode)


def test_a_transient_startup_failure_does_not_exit_as_a_config_error(tmp_path: Path) -> None:
    """Behind 78 nobody starts it again: a disk or a network that comes late would cost a person."""
    ended = started(FAILING, tmp_path)
    assert ended.stdout.splitlines() == ["78 ", "1 ", "78 78", "1 1"]
    lines = recent_log.read(tmp_path / "log", level="error", limit=1)
    assert [line["msg"] for line in lines] == ["gateway_not_started"]
