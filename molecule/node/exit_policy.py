"""Decide whether a failed node process should be restarted or needs an operator.

Invalid configuration and damaged data fail again on every start, so they need an operator. A disk
failure may be temporary: the restarted process checks all data and refuses to start if it is
damaged. A missing network address or a lack of memory during startup may also be temporary.
"""

import sys
from typing import Final

import structlog

from molecule.model import error_text
from molecule.model.errors import (
    DamagedData,
    DiskFailed,
    InvalidConfig,
    MoleculeError,
    StorageFull,
    VaultUnavailable,
)
from molecule.model.runtime import resource_shortages

_log = structlog.get_logger()

PERMANENT_ERRORS: Final = (InvalidConfig, DamagedData)
"""The errors that a restart does not fix."""
_DISK_ERRORS: Final = (DiskFailed, StorageFull)


def needs_operator(node: str, error: BaseException) -> bool:
    """Report the error, and return whether a restart would fail in the same way."""
    leaves = list(error_text.leaf_errors(error))
    if all(isinstance(leaf, PERMANENT_ERRORS) and not _is_transient(leaf) for leaf in leaves):
        for leaf in leaves:
            print_error(node, leaf)
        return True
    log_failure(error)
    return False


def log_failure(error: BaseException) -> None:
    """Log an error that a restart may fix. Disk and resource errors get no traceback."""
    leaves = list(error_text.leaf_errors(error))
    if all(map(_is_transient, leaves)):
        is_disk = all(isinstance(leaf, _DISK_ERRORS) for leaf in leaves)
        reason = "; ".join(str(leaf) for leaf in leaves)
        _log.error("storage_failed" if is_disk else "node_not_started", reason=reason)
    else:
        _log.error("node_failed", exc_info=error)


def print_error(node: str, error: BaseException) -> None:
    """Print the error for the operator on standard error."""
    print(f"molecule: node {node} cannot run: {error}", file=sys.stderr)  # noqa: T201


def _is_transient(error: BaseException) -> bool:
    return isinstance(error, (*_DISK_ERRORS, VaultUnavailable)) or (
        isinstance(error, MoleculeError) and resource_shortages.is_transient(error)
    )
