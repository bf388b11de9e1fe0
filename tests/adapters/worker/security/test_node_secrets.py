"""Connections cannot access the node's own keys, tokens or data."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from molecule.cli.local.cluster_folder import new_master_key
from molecule.config import NodeConfig, TlsFiles
from molecule.model.errors import InvalidConfig
from molecule.model.settings.backup_settings import BackupSettings
from molecule.worker.security.node_secrets import NodeSecrets

_WORKER = """
import asyncio, os, sys
from pathlib import Path
from molecule.worker import __main__ as worker

class Host:
    def __init__(self, *_): ...

    async def run(self, *_):
        try:
            worker.NODE.checked(Path(sys.argv[1]))
        except PermissionError as error:
            print(error)

async def connect(*_, **__):
    return open(os.devnull)

worker.WorkerHost = Host
worker.frames.connect = connect
config = worker.NodeConfig.model_validate_json(os.environ["CONFIG"])
asyncio.run(worker._run(config, "w1", worker.Redactor(), None))
"""


def a_node(folder: Path, *allowed: str, master_key: str | None = None) -> NodeSecrets:
    """What connections may have there."""
    return NodeSecrets(a_config(folder, *allowed, master_key=master_key))


def a_config(folder: Path, *allowed: str, master_key: str | None = None) -> NodeConfig:
    """With files for all that it has, each with the text `own`."""
    names = ("ca.pem", "node.pem", "node.key", "admin", "master.key", "data/CURRENT")
    for name in names:
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text("own")
    return NodeConfig(
        id="n1",
        data=str(folder / "data"),
        tls=TlsFiles(**{one: str(folder / f"{name}") for one, name in _TLS.items()}),
        admin_token_file=str(folder / "admin"),
        master_key=master_key or f"file:{folder / 'master.key'}",
        credentials_from=allowed,
        backup=BackupSettings(to=str(folder / "backups"), key="env:BACKUP", credential="env:S3"),
    )


_TLS = {"ca": "ca.pem", "certificate": "node.pem", "key": "node.key"}


@pytest.mark.parametrize(
    "name", ["node.key", "admin", "master.key", "data/CURRENT", "data/../admin"]
)
def test_files_of_the_node_are_refused_under_every_name(tmp_path: Path, name: str) -> None:
    secrets = a_node(tmp_path)
    (tmp_path / "link").symlink_to(tmp_path / name)
    os.link(tmp_path / name, tmp_path / "twin")
    for each in (name, "link", "twin" if not name.startswith("data/C") else name):
        with pytest.raises(InvalidConfig, match="belongs to the node itself"):
            secrets.value(f"file:{tmp_path / each}")


@pytest.mark.parametrize("name", ["backups/1.backup", "data/fenced-1/storage.key"])
def test_backups_and_fenced_folders_are_refused_although_allowed(tmp_path: Path, name: str) -> None:
    secrets = a_node(tmp_path, f"file:{tmp_path}")
    (tmp_path / name).parent.mkdir()
    (tmp_path / name).write_text("own")
    (tmp_path / "link").symlink_to(tmp_path / name)
    for each in (name, "link"):
        with pytest.raises(InvalidConfig, match="belongs to the node itself"):
            secrets.value(f"file:{tmp_path / each}")


def test_variables_of_the_node_are_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("SEAL", "BACKUP", "MOLECULE_LOCAL_SECRET", "CRM"):
        monkeypatch.setenv(name, "word")
    secrets = a_node(tmp_path, master_key="env:SEAL")
    assert secrets.value("env:CRM") == "word"
    own = (
        "env:SEAL",
        "env:BACKUP",
        "env:S3",
        "env:MOLECULE_LOCAL_SECRET",
        "file:/proc/self/environ",
    )
    for reference in own:
        with pytest.raises(InvalidConfig, match="belongs to the node itself"):
            secrets.value(reference)


def test_a_node_may_say_where_credentials_come_from(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("APP_CRM", "HOME_KEY"):
        monkeypatch.setenv(name, "word")
    allowed, other = tmp_path / "secrets", tmp_path / "secrets-of-others"
    for folder in (allowed, other):
        folder.mkdir()
        (folder / "crm").write_text("word\n")
    secrets = a_node(tmp_path, "env:APP_", f"file:{allowed}")
    assert secrets.value("env:APP_CRM") == secrets.value(f"file:{allowed / 'crm'}") == "word"
    for reference in (
        "env:HOME_KEY",
        f"file:{other / 'crm'}",
        f"file:{allowed}/../{other.name}/crm",
    ):
        with pytest.raises(InvalidConfig, match="is not allowed by `credentials_from`"):
            secrets.value(reference)


def test_an_unreadable_secret_file_is_a_config_error(tmp_path: Path) -> None:
    (tmp_path / "picture").write_bytes(b"\xff\xd8")
    for name, result in (("picture", "is not valid UTF-8"), ("none", "No such file")):
        with pytest.raises(InvalidConfig, match=result):
            a_node(tmp_path).value(f"file:{tmp_path / name}")


def test_a_worker_guards_the_files_of_its_node_before_it_takes_work(tmp_path: Path) -> None:
    """In a process of its own: the module of a worker changes what later imports find."""
    config = a_config(tmp_path)
    (tmp_path / "master.key").write_text(new_master_key())
    env = {
        **os.environ,
        "CONFIG": config.model_dump_json(),
        "MOLECULE_LOCAL_SOCKET": str(tmp_path / "socket"),
        "MOLECULE_LOCAL_SECRET": "word",
    }
    result = subprocess.run(
        [sys.executable, "-c", _WORKER, str(tmp_path / "master.key")],
        env=env,
        capture_output=True,
        text=True,
        check=True,
    )
    assert "belongs to the node" in result.stdout
