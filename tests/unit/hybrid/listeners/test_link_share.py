"""Listener requests leave room on a link for other calls."""

import asyncio
import contextlib
from types import SimpleNamespace

import pytest

from molecule.hybrid.listeners import link_capacity
from molecule.hybrid.listeners.link_capacity import LinkShare
from molecule.model.errors import Overloaded


def fill(stack, share, site, *, is_authenticated):
    """Take slots until one is refused, and return their number."""
    for count in range(1000):
        try:
            stack.enter_context(share.slot(site, is_authenticated=is_authenticated))
        except Overloaded:
            return count
    return None


def test_anonymous_callers_leave_room_for_authenticated_ones_and_for_other_sites():
    share = LinkShare({})
    for _ in range(2):
        with contextlib.ExitStack() as stack:
            assert fill(stack, share, "east", is_authenticated=False) == 128
            assert fill(stack, share, "east", is_authenticated=True) == 128
            assert fill(stack, share, "west", is_authenticated=True) == 256
            assert fill(stack, share, "west", is_authenticated=False) == 0


async def test_a_backlog_refuses_requests_and_delays_responses():
    link = SimpleNamespace(backlog_bytes=link_capacity.BACKLOG_BYTES_MAX + 1)
    link.backlog_before = lambda _size: link.backlog_bytes
    share = LinkShare({"east": link})
    with pytest.raises(Overloaded), share.slot("east", is_authenticated=True):
        pass
    waiting = asyncio.create_task(share.wait_for_room("east", 10))
    await asyncio.sleep(0)
    assert not waiting.done()
    link.backlog_bytes = 0
    await waiting
