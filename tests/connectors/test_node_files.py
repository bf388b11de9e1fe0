"""Each way by which a connection opens files of its machine: none leads to those of the node."""

import json
import os
import sqlite3
import tempfile
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from molecule.config import NodeConfig, Peer, TlsFiles
from molecule.connector_base.file.watch.folder_scanner import FileVersion
from molecule.connector_base.support import node_files
from molecule.connector_base.support.node_files import NODE, REFUSED
from molecule.connectors.file.watch.local_folder import LocalFolder
from molecule.connectors.object.watched_folder import ObjectFolder
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, NotFound, StepError
from molecule.model.naming.members_file import FILE as MEMBERS
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup.destinations import temporary_directory
from molecule.node.standby.fence_files import FENCED, REJOINED, Marker
from molecule.offline.standby_rejoin import old_data_folder
from molecule.raft.runtime.data_directory import BEFORE_UPGRADE, CURRENT, LOCK
from molecule.raft.runtime.identity_file import FILE as IDENTITY
from molecule.support.release_folder import BUNDLES, LINK, REQUEST
from tests.adapters.worker.security.test_node_secrets import a_config
from tests.components.builders import a_call, a_client, a_context, a_document, a_step

KEYS = ("ca.key", "master.key", "admin-token", "admin-token.sha256", "backup.key", "bucket")
OF_NODE = (
    "node.key",
    "gateway.key",
    "data/CURRENT",
    "data/storage.key",
    "data/generations/1/state.db",
)
IN_FOLDERS = (
    "backups/1.backup",
    "backups/1.log",
    "mounted/molecule-cluster-backups/1.backup",
    "n1/data/fenced-1/generations/1/state.db",
    "n2/data/fenced-12/unreplicated.json",
    "n1/data/before-upgrade/state.db",
    "n1/data/bundles/a",
    "tmp/molecule-verify-abcd1234/state.db",
)
PASSING = ("n1/data/storage.key.new", "n1/data/a-1-1.pending-tokens", "n1/data/fenced.json")
OWN = (
    *KEYS,
    *IN_FOLDERS,
    *PASSING,
    *(f"{node}/{name}" for node in ("n1", "n2") for name in OF_NODE),
)
OF_PEOPLE = ("inbox/a.json", "n1/data/inbox/a.json", "n1/data/a.json", "ca.pem", "n1/node.pem")
OF_PEOPLE += ("backups-of-shop/a.json", "inbox/fenced-1/a.json", "n1/data/fenced-goods/a.json")


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A local cluster of two with folders of people among its own; this process works for `n1`."""
    for name in (*OWN, *OF_PEOPLE):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text('"own"' if name in OWN else '"free"')
    of_node = tmp_path / "n1"
    ca, certificate = str(tmp_path / "ca.pem"), str(of_node / "node.pem")
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "tmp"))
    kept = node_files.NodeFiles()
    kept.keep(
        NodeConfig(
            id="n1",
            data=str(of_node / "data"),
            peers=tuple(Peer(id=f"n{at}", rpc=f"127.0.0.1:{at}") for at in (1, 2, 3)),
            tls=TlsFiles(ca=ca, certificate=certificate, key=str(of_node / "node.key")),
            http_tls=TlsFiles(ca=ca, certificate=certificate, key=str(of_node / "gateway.key")),
            ca_key=str(tmp_path / "ca.key"),
            master_key=f"file:{tmp_path / 'master.key'}",
            admin_token_file=str(tmp_path / "admin-token.sha256"),
            backup=BackupSettings(
                to=str(tmp_path / "backups"),
                key=f"file:{tmp_path / 'backup.key'}",
                credential=f"file:{tmp_path / 'bucket'}",
            ),
        )
    )
    monkeypatch.setattr(NODE, "__dict__", vars(kept))
    return tmp_path


async def performed(root: Path, config: str, value: Any = None) -> Any:
    operation = a_step(config).component
    request = operation.prepare(a_document(value), a_context())
    return await operation.perform(a_client("file", f"{{root: {root}}}"), request, a_call())


def is_refused(found: StepError) -> bool:
    return (found.error_class, found.error_code) == (ErrorClass.PERMANENT, "not_allowed") and (
        REFUSED in found.message
    )


@pytest.mark.parametrize("name", OWN)
async def test_no_file_operation_gets_at_files_of_a_node_below_any_root(
    place: Path, name: str
) -> None:
    below_all = str(place / name).removeprefix("/")
    (place / "inbox/link").symlink_to(place / name)
    os.link(place / name, place / "twin")
    for root, path in ((Path("/"), below_all), (place, name), (place, "inbox/link")):
        free = (place / "inbox/a.json").relative_to(root)
        for config in (
            f"{{type: file.read, connection: c, path: {path}}}",
            f"{{type: file.read, connection: c, path: {path}, format: bytes, large: true}}",
            f"{{type: file.write, connection: c, path: {path}}}",
            f"{{type: file.delete, connection: c, path: {path}}}",
            f"{{type: file.move, connection: c, path: {path}, to: free.json}}",
            f"{{type: file.move, connection: c, path: {free}, to: {path}, if_exists: replace}}",
        ):
            with pytest.raises(StepError) as raised:
                await performed(root, config, {})
            assert is_refused(raised.value), (config, raised.value)
    # Only the inodes of fixed names are known, and a connection cannot create a hard link.
    if "generations" not in name and name not in (*IN_FOLDERS, *PASSING):
        with pytest.raises(StepError, match="belongs to the node"):
            await performed(place, "{type: file.read, connection: c, path: twin}")
    assert (place / name).read_text() == '"own"'


@pytest.mark.parametrize("name", OF_PEOPLE)
async def test_files_next_to_those_of_the_node_can_be_read_and_written(
    place: Path, name: str
) -> None:
    config = f"{{type: file.read, connection: c, path: {name}}}"
    assert (await performed(place, config)).values == ("free",)
    await performed(place, f"{{type: file.write, connection: c, path: {name}}}", "new")
    assert (place / name).read_text() == "new"


async def test_a_listing_leaves_them_out_and_their_folders_are_closed(place: Path) -> None:
    listing = "{type: file.list, connection: c, path: n1/data}"
    assert [one["name"] for one in (await performed(place, listing)).values] == ["a.json"]
    with pytest.raises(StepError, match="belongs to the node"):
        await performed(place, "{type: file.list, connection: c, path: n1/data/generations/1}")
    closed = a_client("file", f"{{root: {place / 'n1/data/generations'}}}")
    with pytest.raises(StepError, match="belongs to the node"):
        await closed.test()


async def test_a_watched_folder_neither_shows_nor_moves_them(place: Path) -> None:
    folder = LocalFolder(place)
    assert list(await folder.files()) == ["ca.pem"]
    assert list(await folder.files("n1/data")) == ["a.json"]
    with pytest.raises(NotFound, match="belongs to the node"):
        await folder.files("n1/data/documents/../generations")
    look = await folder.stat("ca.key")
    assert isinstance(look, FileVersion)
    for attempt in (
        folder.open("ca.key"),
        folder.delete("ca.key"),
        folder.write("ca.key", b"x"),
        folder.move("ca.key", "failed/ca.key", look),
        folder.move("ca.pem", "ca.key", look),
    ):
        with pytest.raises(PermissionError, match="belongs to the node"):
            await attempt
    assert (place / "ca.key").read_text() == '"own"'


async def asked(database: Path, statement: str) -> Any:
    client = a_client("sql", f'{{url: "sqlite:///{database}"}}')
    await client.open()
    try:
        operation = a_step(json.dumps({"connection": "c", **json.loads(statement)})).component
        request = operation.prepare(a_document({}), a_context())
        return await operation.perform(client, request, a_call())
    finally:
        await client.close()


def query(text: str) -> str:
    return json.dumps({"type": "sql.query", "statement": text})


def execute(text: str) -> str:
    return json.dumps({"type": "sql.execute", "statement": text, "effect": "idempotent"})


@pytest.mark.parametrize(
    "own", ["n1/data/generations/1/state.db", "backups/1.backup", IN_FOLDERS[2]]
)
async def test_sqlite_opens_no_database_of_the_node(place: Path, own: str) -> None:
    state, free = place / own, place / "inbox/late.db"
    for database in (state, free):
        database.unlink(missing_ok=True)
        with closing(sqlite3.connect(database)) as made, made:
            made.execute("CREATE TABLE late (flight TEXT)")
    with pytest.raises(StepError) as raised:
        await asked(state, query("SELECT * FROM late"))
    assert is_refused(raised.value)
    with pytest.raises(StepError, match="belongs to the node"):
        await a_client("sql", f'{{url: "sqlite:///{state}"}}').test()
    await asked(free, query("SELECT * FROM late"))
    await asked(free, execute(f"ATTACH '{place / 'inbox/other.db'}' AS other"))
    uri = f"'file:{str(state).replace('s', '%73')}?mode=ro'"
    for name in (f"'{state}'", uri, f"'{state}'||''"):
        with pytest.raises(StepError, match="ATTACH and VACUUM INTO require a file name"):
            await asked(free, execute(f"ATTACH {name} AS own"))


@pytest.mark.parametrize(
    ("connector", "settings"),
    [
        ("http", {"base_url": "https://desk", "ca": "KEY"}),
        ("http", {"base_url": "https://desk", "ca_file": "KEY"}),
        ("sql", {"url": "postgresql://u@h/d", "ca": "KEY"}),
        ("sql", {"url": "mariadb://u@h/d", "ca": "KEY"}),
        ("object", {"url": "s3://lake", "region": "r", "ca": "KEY"}),
        ("redis", {"url": "rediss://h", "ca": "KEY"}),
        ("ftp", {"host": "h", "user": "u", "password": "env:P", "ca": "KEY"}),
        ("sftp", {"host": "h", "user": "u", "password": "env:P", "known_hosts": "KEY"}),
    ],
)
async def test_no_setting_that_names_a_file_names_one_of_the_node(
    place: Path, connector: str, settings: dict[str, str]
) -> None:
    result = json.dumps(settings).replace("KEY", str(place / "ca.key"))
    with pytest.raises(InvalidConfig, match="belongs to the node"):
        await a_client(connector, result, {"env:P": "word"}).open()


@pytest.mark.parametrize("name", ["self/environ", "thread-self/environ", "1/maps"])
def test_processes_are_closed_and_figures_of_the_machine_are_not(place: Path, name: str) -> None:
    del place
    with pytest.raises(PermissionError):
        NODE.checked(Path("/proc") / name)
    NODE.checked(Path("/proc/loadavg"))


def test_the_names_in_a_data_folder_are_those_that_nodes_use() -> None:
    assert {CURRENT, LOCK, IDENTITY, MEMBERS, BEFORE_UPGRADE} <= set(node_files.IN_DATA)


def test_what_a_node_creates_later_is_closed_too(place: Path) -> None:
    config = a_config(place / "n1")
    with temporary_directory() as scratch:
        for path in (
            old_data_folder(config, Marker(7, {})),
            *(Path(config.data, name) for name in (FENCED, REJOINED, BUNDLES, REQUEST, LINK)),
            Path(scratch, "state.db"),
        ):
            with pytest.raises(PermissionError):
                NODE.checked(path)


async def test_no_object_connection_reaches_the_backups_in_a_bucket(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kept = node_files.NodeFiles()
    backup = BackupSettings(to="s3://lake/kept/")
    kept.keep(a_config(tmp_path).model_copy(update={"backup": backup}))
    monkeypatch.setattr(NODE, "__dict__", vars(kept))
    access = "endpoint: 'http://127.0.0.1:9', tls: 'off', region: r, anonymous: true"
    with pytest.raises(StepError, match="belongs to the node"):
        await a_client("object", f"{{url: s3://lake/kept/1, {access}}}").open()
    above = a_client("object", f"{{url: s3://lake, {access}}}")
    above.check_name("kept-orders/1.json")
    for config in (
        "{type: object.get, connection: c, path: kept/1.backup}",
        "{type: object.put, connection: c, path: kept/1.json}",
        "{type: object.delete, connection: c, path: kept/1.backup}",
        "{type: object.list, connection: c, path: kept}",
    ):
        operation = a_step(config).component
        request = operation.prepare(a_document({}), a_context())
        with pytest.raises(StepError) as raised:
            await operation.perform(above, request, a_call())
        assert is_refused(raised.value), config
    watched = ObjectFolder(above)
    for attempt in (watched.files("kept"), watched.move("a", "kept/1.backup", None)):
        with pytest.raises(StepError, match="belongs to the node"):
            await attempt
