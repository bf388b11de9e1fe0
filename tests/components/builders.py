"""Short names for the builders of `molecule.sdk.testing`, and a way to skip time."""

import asyncio
from dataclasses import replace

from molecule.sdk import testing

REGISTRY = testing.installed_components()
Fence = testing.Fence
a_call = testing.make_call
a_client = testing.make_client
a_context = testing.make_context
a_document = testing.make_document
a_step = testing.make_step
a_table = testing.make_table
performed = testing.run_operation


async def committed_move(client, config, value):
    """Send a move's first request, and return a function that repeats the committed second one."""
    operation = a_step(config).component
    request = operation.prepare(a_document(value), a_context())
    reply = await operation.perform(client, request, a_call())
    assert reply.commit_first
    return lambda **call: operation.perform(
        client, reply.next_request, replace(a_call(**call), may_repeat=True)
    )


def let_pass(seconds: float) -> None:
    """Advance the clock of the running event loop.

    A test can then give a call a timeout that is long enough for a slow machine, and still make it
    expire at a chosen moment.
    """
    loop = asyncio.get_running_loop()
    now = loop.time
    loop.time = lambda: now() + seconds  # type: ignore[method-assign]
    loop.call_soon_threadsafe(lambda: None)  # Wake the loop so that it reads the clock.
