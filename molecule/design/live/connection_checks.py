"""Validate, test and authorize a connection whose settings are not deployed yet."""

import asyncio
import contextlib
import re
from dataclasses import asdict
from typing import Any, Final

from molecule.component.spec import ConnectorSpec
from molecule.connectors.http.oauth2 import authorization_code
from molecule.definition import network_dependencies, package
from molecule.definition.resources import destinations
from molecule.definition.resources.build_results import Connection
from molecule.design.live.connections import DraftConnections
from molecule.design.task_input import TaskInput
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.network import connection_stages
from molecule.model.network.connection_stages import ConnectionStage
from molecule.model.network.dependencies import Endpoint
from molecule.model.network.probes import BATCH_MAX, ProbeResult
from molecule.worker.network.probe import Probe, ProbeContext
from molecule.worker.security import outbound_check

_HTTP_STATUS: Final = re.compile(r"responded with (\d{3}) to ")
_CLOSE_S: Final = 2
_BEFORE_NETWORK: Final = ("settings", "allow_list")


def describe(task: TaskInput) -> dict[str, Any]:
    """Return the destinations and cautions of a connection. Raises `InvalidInput` if invalid."""
    if task.deployed is None:
        raise InvalidInput("environment: is required")
    connection = package.read_draft_connection(
        task.arguments["connection"], task.files, task.deployed, task.registry, task.limits
    )
    spec = connection.connector.spec
    cautions = spec.cautions if isinstance(spec, ConnectorSpec) else None
    return {
        "destinations": [asdict(each) for each in destinations.of_connection(connection)],
        "credential_uses": [
            (reference, asdict(each)) for reference, each in destinations.of_credentials(connection)
        ],
        "cautions": list(cautions(connection.config)) if cautions else [],
    }


async def check(task: TaskInput, connections: DraftConnections) -> dict[str, Any]:
    """Test a connection. After a failure, probe its network to find the stage."""
    name, within_s = task.arguments["connection"], task.limits.connection_test_ms_max / 1_000
    try:
        connection = await connections.resolve(name)
    except InvalidInput as error:
        return _failed("settings", error.message, ())
    endpoints = network_dependencies.of_connection(connections.environment, connection).endpoints
    try:
        seen = await _test(connections, name, within_s)
    except TimeoutError:
        code, message = "timed_out", f"there was no response within {within_s:g} s"
    except Exception as error:  # noqa: BLE001 - third-party code may raise anything
        failure = connections.failure(error)
        code, message = failure.code, failure.message
    else:
        return _succeeded(connection, connections.redact(seen), endpoints)
    stage = connection_stages.stage_of(code, message)
    # Clients disagree on how they report network errors, but a rejection came from the server.
    if stage not in (*_BEFORE_NETWORK, "sign_in", "permission"):
        results = await _probe(connections, endpoints, within_s)
        if failed := next((each for each in results if each.failed_stage), None):
            stage, message = failed.failed_stage, connections.redact(failed.detail)
    return _failed(stage, message, endpoints)


async def _test(connections: DraftConnections, name: str, within_s: float) -> str:
    client = await connections.new_client(name)
    try:
        async with asyncio.timeout(within_s):
            await client.open()
            return str(await client.test())
    finally:
        with contextlib.suppress(Exception):
            async with asyncio.timeout(_CLOSE_S):
                await client.close()


async def _probe(
    connections: DraftConnections, endpoints: tuple[Endpoint, ...], within_s: float
) -> list[ProbeResult]:
    credentials, environment = connections.credentials, connections.environment

    async def run(endpoint: Endpoint) -> ProbeResult:
        async def secret(reference: str) -> str:
            await credentials.load(environment, [reference])
            return credentials.resolver(environment, endpoint.connection)(reference)

        context = ProbeContext(credentials.outbound(environment), secret, within_s)
        return await Probe(endpoint, context).run()

    return await asyncio.gather(*map(run, endpoints[:BATCH_MAX]))


def _network_stages(endpoints: tuple[Endpoint, ...]) -> list[ConnectionStage]:
    if not endpoints:
        return []
    first = endpoints[0]
    return ["dns", "tcp"] if first.tls == "off" or first.tls_optional else ["dns", "tcp", "tls"]


def _succeeded(
    connection: Connection, seen: str, endpoints: tuple[Endpoint, ...]
) -> dict[str, Any]:
    """Describe a test that raised nothing. For HTTP, that includes most error responses."""
    passed = _network_stages(endpoints)
    signs_in = bool(endpoints and connection.credentials)
    result = {"status": "ok", "failed_stage": None, "passed": passed, "detail": seen}
    status = int(match[1]) if (match := _HTTP_STATUS.match(seen)) else 200
    if status == 403:
        advice = (
            "Check that the credential is right and has access to this API. Some APIs refuse only "
            "their base URL, so you can also save the connection and run a step."
        )
        return result | {"status": "failed", "failed_stage": "permission", "next_step": advice}
    if status >= 500 or (status >= 300 and signs_in):
        advice = "Many APIs serve nothing at their base URL. To be sure, run a step that uses it."
        return result | {"status": "unconfirmed", "next_step": advice}
    return result | {"passed": [*passed, "sign_in"] if signs_in else passed, "next_step": ""}


def _failed(
    stage: ConnectionStage | None, message: str, endpoints: tuple[Endpoint, ...]
) -> dict[str, Any]:
    order: list[ConnectionStage] = ["dns", "tcp", "proxy", "tls", "sign_in", "permission"]
    earlier = order if stage is None else order[: order.index(stage)] if stage in order else []
    return {
        "status": "failed",
        "failed_stage": stage,
        "passed": [each for each in _network_stages(endpoints) if each in earlier],
        "detail": message,
        "next_step": connection_stages.next_step(stage, message),
    }


async def redeem_code(task: TaskInput, connections: DraftConnections) -> dict[str, str]:
    """Return the refresh token for an authorization code. Only the node may see the result."""
    name, environment = task.arguments["connection"], connections.environment
    connection, credentials = await connections.resolve(name), connections.credentials
    try:
        await outbound_check.require(connections.guard, connection)
        await credentials.load(environment, connection.credentials)
        token = await authorization_code.redeem(
            connection.config,
            credentials.resolver(environment, name, connections.guard),
            code=task.arguments["code"],
            verifier=task.arguments["verifier"],
            redirect_uri=task.arguments["redirect_uri"],
        )
    except MoleculeError as error:
        message = connections.failure(error).message
        raise InvalidInput(f"the account was not connected: {message}") from None
    return {"refresh_token": token}
