"""Ask the kernel which local process owns the client end of a TCP connection.

A request does not identify its sender, because every owner of an execution sends the same bytes.

Invariant: a lookup is cheap, because the cluster's relays run in the same process.
"""

import contextlib
import os
import socket
import struct
import time
from collections.abc import Callable, Mapping
from typing import Final

_SOCK_DIAG: Final = 4
_BY_FAMILY: Final = 20
_REQUEST: Final = 1
_HEAD: Final = struct.Struct("=IHHII")
_QUERY: Final = struct.Struct("=BBBBI")
_ENDS: Final = struct.Struct("!HH4s12x4s12x")
_ANY: Final = struct.pack("=III", 0, 2**32 - 1, 2**32 - 1)
_INODE_AT: Final = _HEAD.size + 68
_ANSWER_BYTES_MAX: Final = 8_192
_RESCAN_S: Final = 1.0

Address = tuple[str, int]


class SocketOwners:
    """Maps connections to named processes, and reloads the process list on a miss."""

    def __init__(
        self, processes: Callable[[], Mapping[int, str]], *, rescan_s: float = _RESCAN_S
    ) -> None:
        self._processes = processes
        self._rescan_s = rescan_s
        self._names: Mapping[int, str] = {}
        self._scanned_s = float("-inf")

    def owner_of(self, near: Address, far: Address) -> str:
        """Return the name of the process that owns the `near` end; empty if unknown or closed."""
        inode = _inode(near, far)
        if not inode:
            return ""
        owner = self._find_owner(inode)
        if not owner and time.monotonic() - self._scanned_s >= self._rescan_s:
            self._names = self._processes()
            self._scanned_s = time.monotonic()
            owner = self._find_owner(inode)
        return owner

    def _find_owner(self, inode: int) -> str:
        return next((name for pid, name in self._names.items() if _holds(pid, inode)), "")


def _holds(pid: int, inode: int) -> bool:
    """Return whether a process has a socket open. Either may disappear during the scan."""
    folder, wanted = f"/proc/{pid}/fd", f"socket:[{inode}]"
    with contextlib.suppress(OSError):
        # Scan the highest descriptors first, because the socket was just opened.
        # faster
        for number in sorted(map(int, os.listdir(folder)), reverse=True):  # noqa: PTH208
            with contextlib.suppress(OSError):
                if os.readlink(f"{folder}/{number}") == wanted:  # noqa: PTH115  # faster
                    return True
    return False


def is_supported() -> bool:
    """Return whether the kernel supports socket lookups; some container kernels do not."""
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname()) as caller,
    ):
        return bool(_inode(caller.getsockname(), caller.getpeername()))


def _inode(near: Address, far: Address) -> int:
    """Return the inode of the `near` socket using `sock_diag`, or 0 if it is not found."""
    ends = [near[1], far[1], *(socket.inet_aton(host) for host, _ in (near, far))]
    query = _QUERY.pack(socket.AF_INET, socket.IPPROTO_TCP, 0, 0, 2**32 - 1)
    body = query + _ENDS.pack(*ends) + _ANY
    head = _HEAD.pack(_HEAD.size + len(body), _BY_FAMILY, _REQUEST, 1, 0)
    try:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _SOCK_DIAG) as kernel:
            kernel.settimeout(1.0)
            kernel.send(head + body)
            answer = kernel.recv(_ANSWER_BYTES_MAX)
    except OSError:
        return 0
    if _HEAD.unpack_from(answer)[1] != _BY_FAMILY:
        return 0
    return int(struct.unpack_from("=I", answer, _INODE_AT)[0])
