"""Who holds the other end of a connection on this machine, as the kernel tells it.

A request names no owner, for it is the same whoever repeats it; its connection does, to the kernel.
What must stay true: to find out costs little, because the links of the cluster run beside it.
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
_ASKED: Final = struct.Struct("=BBBBI")
_ENDS: Final = struct.Struct("!HH4s12x4s12x")
_ANY: Final = struct.pack("=III", 0, 2**32 - 1, 2**32 - 1)
_INODE_AT: Final = _HEAD.size + 68
_ANSWER_BYTES_MAX: Final = 8_192
_LOOK_AGAIN_S: Final = 1.0

Address = tuple[str, int]


class Senders:
    """Knows processes by number, each with a name; asks for them anew when it meets a stranger."""

    def __init__(
        self, processes: Callable[[], Mapping[int, str]], *, look_again_s: float = _LOOK_AGAIN_S
    ) -> None:
        self._processes = processes
        self._look_again_s = look_again_s
        self._known: Mapping[int, str] = {}
        self._looked_s = float("-inf")

    def name(self, near: Address, far: Address) -> str:
        """Who holds the near end of a connection; empty: nobody who is known, or it is gone."""
        inode = _inode(near, far)
        if not inode:
            return ""
        found = self._holder(inode)
        if not found and time.monotonic() - self._looked_s >= self._look_again_s:
            self._known = self._processes()
            self._looked_s = time.monotonic()
            found = self._holder(inode)
        return found

    def _holder(self, inode: int) -> str:
        return next((name for pid, name in self._known.items() if _holds(pid, inode)), "")


def _holds(pid: int, inode: int) -> bool:
    """Both the process and each of its descriptors may be gone by now."""
    folder, wanted = f"/proc/{pid}/fd", f"socket:[{inode}]"
    with contextlib.suppress(OSError):
        # The newest first: it was made a moment ago.
        for number in sorted(map(int, os.listdir(folder)), reverse=True):  # noqa: PTH208  # quicker
            with contextlib.suppress(OSError):
                if os.readlink(f"{folder}/{number}") == wanted:  # noqa: PTH115  # quicker
                    return True
    return False


def can_tell() -> bool:
    """Whether this kernel tells of connections; some that are meant for containers do not."""
    with (
        socket.create_server(("127.0.0.1", 0)) as door,
        socket.create_connection(door.getsockname()) as caller,
    ):
        return bool(_inode(caller.getsockname(), caller.getpeername()))


def _inode(near: Address, far: Address) -> int:
    """Of the socket at the near end, by `sock_diag`; 0: there is none, or the kernel is silent."""
    ends = [near[1], far[1], *(socket.inet_aton(host) for host, _ in (near, far))]
    asked = _ASKED.pack(socket.AF_INET, socket.IPPROTO_TCP, 0, 0, 2**32 - 1)
    body = asked + _ENDS.pack(*ends) + _ANY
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
