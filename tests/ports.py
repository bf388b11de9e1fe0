"""Choose loopback ports that no other test is about to use.

A port can stay unbound for minutes, such as while its server is down. Each process therefore claims
a block of ports, and hands them out in turn. The blocks lie below the ports of `molecule up` and
below the kernel's ephemeral range.
"""

import socket
import threading
from collections.abc import Iterator
from itertools import islice

BLOCK_SIZE = 500
_BLOCKS = range(10_000, 20_000, BLOCK_SIZE)


def free_port() -> int:
    (port,) = free_ports(1)
    return port


def free_ports(count: int) -> list[int]:
    with _lock:
        return list(islice(_ports, count))


def unused_ports() -> Iterator[int]:
    """Cycle through a block, which is claimed by holding its first port."""
    for first in _BLOCKS:
        with socket.socket() as claim:
            has_free_ports = _binds(claim, first)
            while has_free_ports:
                has_free_ports = False
                for port in filter(_is_free, range(first + 1, first + BLOCK_SIZE)):
                    has_free_ports = True
                    yield port
    raise OSError(f"all {len(_BLOCKS)} blocks of ports are in use; run fewer test processes")


def _is_free(port: int) -> bool:
    with socket.socket() as probe:
        return _binds(probe, port)


def _binds(unbound: socket.socket, port: int) -> bool:
    try:
        unbound.bind(("127.0.0.1", port))
    except OSError:
        return False
    return True


_lock = threading.Lock()
_ports = unused_ports()
