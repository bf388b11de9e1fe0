"""Resolve `env:NAME` and `file:PATH` references to secrets on the node's machine.

Any user who may deploy can write such a reference, and a connection sends the secret to its target
system.

Invariant: the node's own secrets are never resolved.
"""

import os
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from molecule.config import NodeConfig
from molecule.connector_base.support.node_files import NodeFiles
from molecule.model.errors import InvalidConfig
from molecule.support import pfx_files

_NODE_VARIABLES: Final = ("MOLECULE_LOCAL_SECRET", "MOLECULE_NODE_CONFIG")
_ENV: Final = "env:"
_KERNEL_DIRECTORIES: Final = (Path("/proc"), Path("/sys"))
"""These directories expose the environment variables and memory of every process."""


class NodeSecrets:
    """The secrets on this machine that connections may use; unrestricted without `config`."""

    def __init__(self, config: NodeConfig | None = None) -> None:
        self._files = NodeFiles()
        self._own: tuple[Path, ...] = ()
        self._variables: tuple[str, ...] = ()
        self._allowed: tuple[str, ...] = ()
        if config is None:
            return
        keys = (
            config.master_key or "",
            (config.backup and config.backup.key) or "",
            (config.backup and config.backup.credential) or "",
            (config.oidc and config.oidc.client_secret) or "",
            (config.ldap and config.ldap.bind_password) or "",
        )
        named = (key.removeprefix(_ENV) for key in keys if key.startswith(_ENV))
        self._variables = (*_NODE_VARIABLES, *named)
        self._files.keep(config)
        self._own = (Path(config.data), *_KERNEL_DIRECTORIES)
        self._allowed = config.credentials_from

    def value(self, reference: str) -> str:
        """Return the secret. Raises `InvalidConfig` if it does not exist or is not allowed."""
        kind, _, name = reference.partition(":")
        if kind == "env":
            self._check(reference, is_own=name in self._variables)
            if name in os.environ:
                return os.environ[name]
        if kind == "file":
            path = Path(name).resolve()
            self._check(reference, is_own=self._is_own(path), path=path)
            try:
                text = pfx_files.as_credential(path.read_bytes())
                return text.replace("\r\n", "\n").replace("\r", "\n").rstrip("\n")
            except (OSError, UnicodeDecodeError) as error:
                message = (
                    error.strerror if isinstance(error, OSError) else "the file is not valid UTF-8"
                )
                raise InvalidConfig(f"cannot read the credential {reference}: {message}") from None
        raise InvalidConfig(f"the credential {reference} does not exist on this node")

    def _is_own(self, path: Path) -> bool:
        try:
            self._files.checked(path)
        except PermissionError:
            return True
        return any(path.is_relative_to(own.resolve()) for own in self._own)

    def _check(self, reference: str, *, is_own: bool, path: Path | None = None) -> None:
        if is_own:
            raise InvalidConfig(
                f"the credential {reference} belongs to the node itself and cannot be used by "
                "a connection"
            )
        if self._allowed and not _is_allowed(self._allowed, reference, path):
            message = (
                f"the credential {reference} is not allowed by `credentials_from` of this node"
            )
            raise InvalidConfig(message)


def _is_allowed(allowed: Iterable[str], reference: str, path: Path | None) -> bool:
    """Check the allow list against the resolved path, since `..` and links can escape it."""
    if path is None:
        return any(prefix.startswith("env:") and reference.startswith(prefix) for prefix in allowed)
    folders = (prefix.removeprefix("file:") for prefix in allowed if prefix.startswith("file:"))
    return any(path.is_relative_to(Path(folder).resolve()) for folder in folders)
