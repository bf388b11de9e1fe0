"""Open a connection briefly, to test its target system or to deliver a notification.

Each use creates a new client, so it has the current credential and delays no other call.

Invariant: whatever the connector does, the result is a readable line that contains no secret.
"""

import asyncio
import contextlib
import time

from molecule.config import Limits
from molecule.engine.failures import readable
from molecule.model.errors import MoleculeError, NotFound, StepError
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker import deliveries
from molecule.worker.packages import Opened, Packages


async def run(order: w.TestConnection, packages: Packages, limits: Limits) -> w.ConnectionTested:
    """Return the result of the test or delivery, or the error that prevented it.

    Raises `NotFound` if the version does not use the connection.
    """
    is_delivery = order.HasField("delivery")
    opened = None if is_delivery else packages.open(order.version, order.environment)
    if opened is not None and order.connection not in opened.process.connections:
        raise NotFound(f"{order.process} does not use the connection {order.connection}")
    began_ns = time.perf_counter_ns()
    within_s = limits.connection_test_ms_max / 1_000
    try:
        async with asyncio.timeout(within_s):
            if opened is not None:
                told = w.ConnectionTested(seen=readable(await _seen(opened, order.connection)))
            else:
                seen = await deliveries.deliver(order, packages, within_s=within_s)
                told = w.ConnectionTested(seen=readable(seen), delivered=True)
    except TimeoutError:
        told = w.ConnectionTested(code="timed_out", error=f"no response within {within_s:g} s")
    except StepError as error:
        told = w.ConnectionTested(code=error.error_code, error=readable(error.message))
    except MoleculeError as error:
        told = w.ConnectionTested(code=error.code, error=readable(error.message))
    except Exception as error:  # noqa: BLE001 - the boundary to foreign code, as for requests
        told = w.ConnectionTested(code="open", error=readable(f"{type(error).__name__}: {error}"))
    redactor = packages.credentials.redactor
    told.seen, told.error = redactor.text(told.seen), redactor.text(told.error)
    told.spent_us = (time.perf_counter_ns() - began_ns) // 1_000
    return told


async def _seen(opened: Opened, connection: str) -> str:
    client = await opened.new_client(connection)
    try:
        await client.open()
        return await client.test()
    finally:
        with contextlib.suppress(Exception):
            await client.close()
