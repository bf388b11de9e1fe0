"""Recognize temporary resource shortages on a machine that is booting or under load."""

import errno
from typing import Final

from molecule.model.errors import MoleculeError

_EAI_AGAIN: Final = -3
"""The Linux `getaddrinfo` error code, defined here because this layer must not import `socket`."""
_TRANSIENT_ERRNOS: Final = frozenset(
    {
        *(errno.ENOMEM, errno.ENOBUFS, errno.EMFILE, errno.ENFILE, errno.EAGAIN),
        # A network interface or a name server may become available after the node starts.
        *(errno.EADDRNOTAVAIL, _EAI_AGAIN),
    }
)


def is_shortage(error: Exception) -> bool:
    """Return True if `error` was caused by a lack of memory, descriptors or similar resources."""
    return isinstance(error, MemoryError) or (
        isinstance(error, OSError) and error.errno in (*_TRANSIENT_ERRNOS, errno.ENOSPC)
    )


def is_transient(error: MoleculeError) -> bool:
    """Return True if the error's `errno` shows a temporary problem that a retry may overcome."""
    return error.facts.get("errno") in _TRANSIENT_ERRNOS
