"""Decide whether a failed node process should be restarted or needs an operator.

Invalid configuration and damaged data fail again on every start, so they need an operator. A disk
failure may be temporary: the restarted process checks all data and refuses to start if it is
damaged. A missing network address or a lack of memory during startup may also be temporary.
"""

import sys
from collections.abc import Iterator
from typing import Final

import structlog

from molecule.model import shortages
from molecule.model.errors import (
    DamagedData,
    DiskFailed,
    InvalidConfig,
    MoleculeError,
    StorageFull,
)

_log = structlog.get_logger()

FOR_A_PERSON: Final = (InvalidConfig, DamagedData)
"""The errors that a restart does not fix."""
_OF_DISKS: Final = (DiskFailed, StorageFull)


def is_for_a_person(node: str, error: BaseException) -> bool:
    """Report the error, and return whether a restart would fail in the same way."""
    leaves = list(_leaves(error))
    if all(isinstance(each, FOR_A_PERSON) and not _may_pass(each) for each in leaves):
        for each in leaves:
            say(node, each)
        return True
    log(error)
    return False


def log(error: BaseException) -> None:
    """Log an error that a restart may fix. Disk and resource errors get no traceback."""
    leaves = list(_leaves(error))
    if all(map(_may_pass, leaves)):
        is_disk = all(isinstance(each, _OF_DISKS) for each in leaves)
        reason = "; ".join(str(each) for each in leaves)
        _log.error("storage_failed" if is_disk else "node_not_started", reason=reason)
    else:
        _log.error("node_failed", exc_info=error)


def say(node: str, error: BaseException) -> None:
    """Print the error for the operator on standard error."""
    print(f"molecule: node {node} cannot run: {error}", file=sys.stderr)  # noqa: T201


def _may_pass(error: BaseException) -> bool:
    return isinstance(error, _OF_DISKS) or (
        isinstance(error, MoleculeError) and shortages.may_pass(error)
    )


def _leaves(error: BaseException) -> Iterator[BaseException]:
    """Yield the individual errors of an exception group, at any depth."""
    if isinstance(error, BaseExceptionGroup):
        for inner in error.exceptions:
            yield from _leaves(inner)
    else:
        yield error
