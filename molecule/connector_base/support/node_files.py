"""Prevent connections from accessing the node's own keys, tokens, data and backups.

Any user who may apply configuration can name folders, databases and PEM files, and the node opens
them as its own OS user. Every such path must therefore pass `NODE.checked` immediately before it is
opened, written, moved or deleted.

Invariant: the node's files are rejected under any name, through any link and under any root. Other
files next to them are allowed, even in the data directory.
"""

import contextlib
import errno
import os
import re
import sys
import tempfile
from collections.abc import Iterator
from itertools import accumulate
from pathlib import Path
from typing import TYPE_CHECKING, Final

from molecule.model.naming.members_file import FILE as MEMBERS
from molecule.model.runtime.storage_cipher import KEY_FILE
from molecule.model.settings.backup_settings import RESERVED_FOLDER
from molecule.support import recent_log

if TYPE_CHECKING:
    from molecule.config import NodeConfig

REFUSED: Final = "belongs to the node; connections cannot access its keys, tokens, data or backups"
IN_DATA: Final = (
    "CURRENT",
    "before-upgrade",
    "documents",
    "generations",
    "identity.json",
    KEY_FILE,
    "lock",
    MEMBERS,
    "reserve",
)
"""The node's own entries in its data directory. Users may keep other folders there."""
_NAMES_IN_DATA: Final = re.compile(
    "|".join(
        (
            r"fenced-\d+",
            r".*\.pending-tokens(\.new)?",
            *(
                rf"{re.escape(name)}(\.new)?"
                for name in (
                    *IN_DATA,
                    *("fenced.json", "rejoined.json", "restored-from", "restore-served"),
                    *("bundles", "upgrade-request.json", "upgrade-link.txt"),
                )
            ),
        )
    )
)
"""All of those entries, with the temporary ones. A file is replaced through the name `NAME.new`."""
_NAMES_IN_TEMPORARY: Final = re.compile(r"molecule-(backup|verify)-[a-z0-9_]{8}")
"""The folders in which a backup is unpacked."""
_FILE_PREFIX: Final = "file:"
_DIGEST_SUFFIX: Final = ".sha256"
_PROCESS_PATH: Final = re.compile(r"/proc/(?:\d+|self|thread-self)(?:/|\Z)")
"""The paths that expose the secrets of a process. System-wide entries of `/proc` are not secret."""


class NodeFiles:
    """The set of paths that belong to a node. Empty until `keep` is called."""

    def __init__(self) -> None:
        self._protected_paths: tuple[str, ...] = ()
        self._resolved_paths: frozenset[str] = frozenset()
        self._name_patterns: tuple[tuple[str, re.Pattern[str]], ...] = ()
        """Resolved folders, each with the names in it that are protected."""
        self._backup_url = ""

    def keep(self, config: NodeConfig) -> None:
        """Protect the files of this node and of the peers in the same local cluster."""
        data = Path(config.data)
        own_paths = [
            *keys_of(config),
            programs_folder(),
            *filter(None, [recent_log.node_folder()]),
            *(data / name for name in IN_DATA),
        ]
        nodes = {config.id, *(peer.id for peer in config.peers)}
        self._protected_paths = tuple(
            {
                str(equivalent)
                for path in own_paths
                for equivalent in _equivalent_paths(path, config.id, nodes)
            }
        )
        resolved_paths = {
            resolved
            for path in self._protected_paths
            for resolved in (str(Path(path).absolute()), os.path.realpath(path))
        }
        backups = config.backup.to if config.backup else ""
        if "://" in backups:
            self._backup_url = f"{backups.rstrip('/')}/"
        elif backups:
            # Links in this path were resolved when the configuration was read. The folder is often
            # a network mount, so accessing it here would block all work while its server is down.
            resolved_paths |= set(map(str, _equivalent_paths(Path(backups), config.id, nodes)))
        self._resolved_paths = frozenset(resolved_paths)
        self._name_patterns = tuple(
            (os.path.realpath(folder), _NAMES_IN_DATA)
            for folder in _equivalent_paths(data, config.id, nodes)
        )
        with contextlib.suppress(FileNotFoundError):  # A machine may have no temporary folder.
            self._name_patterns += ((os.path.realpath(tempfile.gettempdir()), _NAMES_IN_TEMPORARY),)

    def checked(self, path: Path) -> Path:
        """Return `path` unchanged, or raise `PermissionError` if it leads to a protected file.

        Blocks on file system calls.
        """
        if self._protected_paths and (
            _PROCESS_PATH.match(str(path)) or self._is_protected(os.path.realpath(path))
        ):
            raise PermissionError(errno.EACCES, REFUSED, str(path))
        return path

    def is_backup(self, url: str) -> bool:
        """Return whether the URL of an object or a prefix is in the cluster's backup location."""
        if RESERVED_FOLDER in url.split("/"):
            return True
        return bool(self._backup_url) and f"{url}/".startswith(self._backup_url)

    def names_in(self, folder: Path) -> frozenset[str]:
        """Return the protected names in `folder`, which a listing must omit."""
        if not self._protected_paths:
            return frozenset()
        real = os.path.realpath(folder)
        places = map(os.path.split, self._resolved_paths)
        names = {RESERVED_FOLDER, *(name for parent, name in places if parent == real)}
        for parent, pattern in self._name_patterns:
            if parent == real:
                names.update(filter(pattern.fullmatch, os.listdir(real)))  # noqa: PTH208
        return frozenset(names)

    def _is_protected(self, real: str) -> bool:
        # This runs for every file, and strings are several times faster than `Path` objects.
        ancestors = [part or "/" for part in accumulate(real.split("/"), "{}/{}".format)]
        if f"/{RESERVED_FOLDER}/" in f"{real}/":
            return True
        if not self._resolved_paths.isdisjoint(ancestors) or _PROCESS_PATH.match(real):
            return True
        if any(
            pattern.fullmatch(name) and (parent == folder or _is_same_file(parent, folder))
            for parent, name in zip(ancestors, real.split("/")[1:], strict=False)
            for folder, pattern in self._name_patterns
        ):
            return True
        # Compare inodes to catch hard links, and symlinks whose target changed on key renewal.
        protected_inodes = {inode for path in self._protected_paths if (inode := _inode(path))}
        return any(_inode(path) in protected_inodes for path in ancestors)


NODE: Final = NodeFiles()
"""The protected files of the node that this process belongs to."""


def programs_folder() -> Path:
    """Return the folder of installed programs. A connection that wrote there could run any code."""
    return Path(os.environ.get("MOLECULE_PROGRAMS") or Path(sys.prefix, "molecule-programs"))


def keys_of(config: NodeConfig) -> Iterator[Path]:
    """Yield the paths of the key and token files that a node configuration refers to."""
    yield Path(config.tls.key)
    if config.http_tls is not None:
        yield Path(config.http_tls.key)
    if config.ca_key is not None:
        yield Path(config.ca_key)
    yield from _referenced_file(config.master_key)
    yield from _referenced_file(config.backup.key if config.backup else None)
    yield from _referenced_file(config.backup.credential if config.backup else None)
    yield from _referenced_file(config.oidc.client_secret if config.oidc else None)
    yield from _referenced_file(config.ldap.bind_password if config.ldap else None)
    if (vault := config.vault) is not None:
        jwt_file = vault.jwt_file if vault.kubernetes_role else None
        yield from map(Path, filter(None, (vault.token_file, vault.secret_id_file, jwt_file)))
    if (stream := config.audit_stream) is not None:
        yield from map(Path, filter(None, (stream.key, stream.headers_file)))
    digest = Path(config.admin_token_file)
    yield digest
    if digest.suffix == _DIGEST_SUFFIX:
        # A local cluster stores the token itself next to its digest.
        yield digest.with_suffix("")


def _referenced_file(reference: str | None) -> Iterator[Path]:
    if reference is not None and reference.startswith(_FILE_PREFIX):
        yield Path(reference.removeprefix(_FILE_PREFIX))


def _equivalent_paths(path: Path, node: str, nodes: set[str]) -> Iterator[Path]:
    """Yield `path` and its equivalent for each other node of a local cluster.

    In a local cluster, each node's directory is named after the node.
    """
    yield path
    if node in path.parts:
        for other in nodes - {node}:
            yield Path(*(other if part == node else part for part in path.parts))


def _is_same_file(one: str, other: str) -> bool:
    inode = _inode(one)
    return inode is not None and inode == _inode(other)


def _inode(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)  # noqa: PTH116
    except OSError:
        return None
    return status.st_dev, status.st_ino
