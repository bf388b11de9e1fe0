"""Tests never receive each other's ports, even while nothing listens on them."""

import socket
from contextlib import closing
from itertools import islice

from tests.ports import BLOCK_SIZE, unused_ports


def test_two_processes_get_different_ports():
    with closing(unused_ports()) as one, closing(unused_ports()) as other:
        assert not set(islice(one, BLOCK_SIZE)) & set(islice(other, BLOCK_SIZE))


def test_a_port_is_not_repeated_soon_or_while_it_is_in_use():
    with closing(unused_ports()) as ports:
        taken = list(islice(ports, 50))
        assert len(set(taken)) == 50
        with socket.create_server(("127.0.0.1", taken[0])):
            assert taken[0] not in islice(ports, 2 * BLOCK_SIZE)
