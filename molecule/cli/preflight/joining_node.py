"""Run the preflight checks for a node that has only a join token and a cluster's address.

Invariant: the token is sent only to a server whose CA matches it, and is not used up.
"""

import asyncio
import time
from collections.abc import Mapping
from typing import Any, Final

import httpx2

from molecule.cli.client.doctor_finding import Finding
from molecule.cli.client.failures import Failure
from molecule.cli.install import node_enrollment
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.local import cluster_folder
from molecule.cli.local.cluster_folder import LocalNode
from molecule.cli.preflight import machine_checks, peer_checks
from molecule.cli.preflight.peer_checks import ClockReading
from molecule.client import routes
from molecule.config import Limits
from molecule.model import error_text
from molecule.model.settings.storage_settings import Headroom
from molecule.support import tls_client

_TIMEOUT_S: Final = 20.0
"""Longer than a node waits for a leader, so that its own explanation arrives."""


def run_checks(address: str, token: JoinToken, node: LocalNode) -> list[Finding]:
    """Return all findings, using the default settings that `cluster join` would write."""
    listen = cluster_folder.listen_addresses(node)
    findings = [
        machine_checks.check_own_port(about, at, setting="--host or --first-port")
        for about, at in (
            ("internal port", listen.get("rpc_listen", node.rpc)),
            ("HTTPS port", listen.get("http_listen", node.http)),
        )
    ]
    findings += machine_checks.check_disk(node.data, Headroom(), Limits())
    url = node_enrollment.https_url(address)
    try:
        cluster, reading = ask_cluster(url, token, node.id)
    except Failure as failure:
        message = ": ".join(filter(None, (failure.what.removeprefix("join: "), failure.why)))
        return [*findings, Finding("fault", "cluster", message, failure.then)]
    findings.append(Finding("ok", "cluster", f"{url} would admit {node.id} with this token"))
    return findings + check_voters(cluster, reading)


def check_voters(cluster: Mapping[str, Any], reading: ClockReading) -> list[Finding]:
    """Check the voters' ports and this machine's clock against the result of `ask_cluster`."""
    return [*asyncio.run(_check_ports(cluster)), peer_checks.judge_clock(reading)]


def ask_cluster(url: str, token: JoinToken, node: str) -> tuple[Mapping[str, Any], ClockReading]:
    """Return the cluster's description of itself and a reading of its clock, or raise `Failure`."""
    context = tls_client.create_context(ca_pem=node_enrollment.fetch_verified_ca(url, token))
    body = {"secret": token.secret, "node": node}
    try:
        with httpx2.Client(verify=context, trust_env=False, timeout=_TIMEOUT_S) as client:
            # The first request keeps the TLS handshake out of the clock reading.
            client.get(url + routes.LIVENESS_PATH)
            asked_at_ms = time.time() * 1000
            response = client.post(url + routes.CHECK_JOIN.path(), json=body)
            answered_at_ms = time.time() * 1000
            answer = response.json()
    except (httpx2.TransportError, ValueError) as error:
        raise Failure(
            f"the request to {url} failed",
            why=error_text.describe(error),
            hint="use a host name from the node's certificate, and check this machine's clock",
        ) from None
    if response.status_code in (httpx2.codes.NOT_FOUND, httpx2.codes.METHOD_NOT_ALLOWED):
        raise Failure(f"{url} runs a release without this check", hint="upgrade the cluster first")
    if not response.is_success:
        is_token = response.status_code in (httpx2.codes.UNAUTHORIZED, httpx2.codes.FORBIDDEN)
        raise Failure(
            f"{url} would not admit {node}",
            why=str(answer.get("detail", "")),
            hint=(
                "create a token with: molecule cluster token"
                if is_token
                else "pass another --id or ADDRESS, or check the cluster with: molecule doctor"
            ),
        )
    return answer, ClockReading(answer["node"], answer["now_ms"], asked_at_ms, answered_at_ms)


async def _check_ports(cluster: Mapping[str, Any]) -> list[Finding]:
    checks = [
        peer_checks.check_port(
            f"{voter['id']} {kind} port", address, election_ms=cluster["election_min_ms"]
        )
        for voter in cluster["voters"]
        for kind, address in (
            ("internal", voter["rpc"]),
            ("HTTPS", peer_checks.https_address(voter["http"], internal=voter["rpc"])),
        )
        if address
    ]
    return [finding for finding, _ in await asyncio.gather(*checks)]
