"""Find out whether this node can reach the target of a connection.

A target that answers with an error counts as reached.
"""

import asyncio
import os
from typing import Final

from molecule.definition import network_dependencies
from molecule.definition.resources.build_results import Connection
from molecule.engine.protocol.failures import escape_invalid, from_error
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.network.probe import Probe, ProbeContext
from molecule.worker.runtime.opened_process import OpenedProcess

_UNREACHABLE_CODES: Final = frozenset(
    {
        "connection_failed",
        "open",
        "proxy",
        "refused",
        "storage",
        "timed_out",
        "timeout",
        "unknown_host",
        "unreachable",
    }
)
_LAG_SAMPLE_S: Final = 0.05
_FOLDER: Final = "file"
_root_checks: dict[str, asyncio.Future[bool]] = {}
"""At most one check runs per root, because a mount that hangs never releases its thread."""


def suggests_unreachable(code: str) -> bool:
    """Return whether an error code can mean that the target is unreachable."""
    return code in _UNREACHABLE_CODES


async def run(
    opened: OpenedProcess, name: str, within_s: float, *, needs_ready: bool = False
) -> w.ConnectionTested:
    """Run the connector's own test. After a rejected login, only connect to the target.

    With `needs_ready`, a target that answers with a transient error counts as unreachable.
    """
    # A client that is cancelled may wait for its unreachable server, so the result does not wait.
    test = asyncio.create_task(_test(opened, name, within_s, needs_ready=needs_ready))
    try:
        was_busy = await _wait(test, within_s)
    finally:
        is_late = test.cancel()
    result = (
        _unreachable(opened, f"no response within {within_s:g} s") if is_late else test.result()
    )
    # Moving the work of a worker that is merely busy would overload the other nodes too.
    return w.ConnectionTested() if was_busy and not result.reached else result


async def _wait(test: asyncio.Task[w.ConnectionTested], within_s: float) -> bool:
    """Wait for a test, and return whether the event loop was late for half of the allowed time."""
    now_s = asyncio.get_running_loop().time
    started_s, samples = now_s(), 0
    while not test.done() and now_s() < started_s + within_s:
        await asyncio.wait([test], timeout=_LAG_SAMPLE_S)
        samples += 1
    return now_s() - started_s - samples * _LAG_SAMPLE_S > within_s / 2


async def _test(
    opened: OpenedProcess, name: str, within_s: float, *, needs_ready: bool
) -> w.ConnectionTested:
    connection = opened.process.connections[name]
    if is_folder(connection) and await is_root_missing(connection, within_s):
        return _unreachable(opened, f"the folder {connection.config.text('root')} is missing")
    backoff = opened.login_backoff((name,), for_tests=True)
    try:
        for each in filter(None, (backoff, opened.login_backoff((name,)))):
            each.check()
    except StepError:
        return await _connect(opened, name, within_s)
    try:
        await opened.test(name)
    except StepError as error:
        if backoff is not None:
            backoff.record(from_error(error))
        is_unready = needs_ready and error.error_class is ErrorClass.TRANSIENT_DEFINITE
        if suggests_unreachable(error.error_code) or (is_unready and not error.is_login_rejected):
            return _unreachable(opened, error.message)
        if not error.is_login_rejected:
            return await _connect(opened, name, within_s)
    except OSError as error:
        return _unreachable(opened, str(error))
    except Exception:  # noqa: BLE001 - third-party code may raise anything, which proves nothing
        return w.ConnectionTested()
    return w.ConnectionTested(reached=True)


async def run_light(opened: OpenedProcess, name: str, within_s: float) -> w.ConnectionTested:
    """Check a target that may only be slow, if possible without sending it a request."""
    connection = opened.process.connections[name]
    needs = network_dependencies.of_connection(opened.process.environment.name, connection)
    # MySQL and SSH servers block hosts that keep connecting without logging in.
    must_log_in = needs.connector == "sftp" or any(
        each.counts_aborted_connections for each in needs.endpoints
    )
    check = run if must_log_in or is_folder(connection) else _connect
    return await check(opened, name, within_s)


def is_folder(connection: Connection) -> bool:
    """Return whether the connection's target is a folder that may be a mount."""
    return connection.connector.type == _FOLDER


async def is_root_missing(connection: Connection, within_s: float) -> bool:
    """Return whether the root of a folder connection is missing, or its mount hangs."""
    root = connection.config.text("root")
    if (check := _root_checks.get(root)) is None:
        check = _root_checks[root] = asyncio.ensure_future(asyncio.to_thread(os.path.isdir, root))
        check.add_done_callback(lambda _: _root_checks.pop(root))
    await asyncio.wait([check], timeout=within_s)
    return not (check.done() and check.result())


async def _connect(opened: OpenedProcess, name: str, within_s: float) -> w.ConnectionTested:
    """Open a TCP connection to each endpoint. One is enough, because clients fail over."""
    environment = opened.process.environment.name
    needs = network_dependencies.of_connection(environment, opened.process.connections[name])
    context = ProbeContext(
        opened.credentials.outbound(environment), _no_secret, within_s, is_automatic=True
    )
    results = await asyncio.gather(*(Probe(each, context).run() for each in needs.endpoints))
    if any(each.tcp_us is not None for each in results):
        return w.ConnectionTested(reached=True)
    if results and all(each.failed_stage in ("dns", "tcp") for each in results):
        return _unreachable(opened, results[0].detail)
    return w.ConnectionTested()


async def _no_secret(_reference: str) -> None:
    return None


def _unreachable(opened: OpenedProcess, message: str) -> w.ConnectionTested:
    error = opened.credentials.redact(opened.process.environment.name, escape_invalid(message))
    return w.ConnectionTested(reached=False, error=error)
