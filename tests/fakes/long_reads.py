"""Call a read operation with a list builder, as the worker does."""

import asyncio
from types import SimpleNamespace

from molecule.component.contract import CallContext, Request
from molecule.data.lists.list_builder import ListBuilder
from tests.components.builders import a_step


async def read_with_builder(client, operation, path, on_batch=lambda: None):
    """Return the records of a CSV file."""
    values = []

    def store(rows):
        values.extend(rows.values())
        on_batch()
        return SimpleNamespace(row_bytes=rows.size_bytes // len(rows))

    step = a_step(f"{{type: {operation}, connection: i, path: {path}, format: csv}}")
    deadline = asyncio.get_running_loop().time() + 60
    call = CallContext("key", 60, deadline, lambda: None, list_builder=ListBuilder(store))
    reply = await step.component.perform(client, Request("read", {"path": path}), call)
    return values or list(reply.values)
