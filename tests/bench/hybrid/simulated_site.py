"""A site without a node, which enrols, links, reports and accepts deployments like a real one."""

import asyncio
import contextlib
import functools
import random
import secrets
import time
from typing import Final

from molecule.hybrid.deployment import releases
from molecule.hybrid.link import connections, dialler, tls
from molecule.model.errors import HubUnreachable, OutcomeUnknown, Unavailable
from molecule.model.hybrid import deployment, recovery, report
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.link_messages import HELLO, Hello
from molecule.model.hybrid.site_token import SiteToken
from molecule.rpc.link_connection import LinkConnection
from molecule.rpc.link_methods import MethodTable

PROCESSES: Final = 30
ENVIRONMENT: Final = "fleet"

_REPORT_EVERY_S: Final = 3.0
_FRAME_BYTES_MAX: Final = 16 * 1024 * 1024


class SimulatedSite:
    """One site. A failed report raises an error, because it would lighten the hub's work."""

    def __init__(self, token: SiteToken, identity: dialler.SiteIdentity) -> None:
        self._addresses = token.addresses
        self._context = tls.client_context(token.ca, identity.certificate, identity.tls_key)
        self._counter = 0
        self._statuses: dict[str, deployment.EnvironmentStatus] = {}
        self.methods = MethodTable()
        self.methods.serve(recovery.INSPECT, self._inspect)
        self.methods.serve(deployment.SYNC, self._sync)
        self.methods.serve(deployment.DEPLOY, self._deploy)
        self._redial = asyncio.Event()
        self.has_reported = False
        """Whether the hub has accepted a report over the present link."""
        self.deployments = self.failed_dials = self.parked = 0

    async def run(self) -> None:
        """Keep a link and report over it, until cancelled."""
        while True:
            self._redial.clear()
            self._counter += 1
            hello = Hello(counter=self._counter, nonce=secrets.token_hex(16))
            while not await self._link_once(hello):
                self.failed_dials += 1
                await asyncio.sleep(random.uniform(0.125, 0.25))

    async def _link_once(self, hello: Hello) -> bool:
        """Report until `reconnect` is called. Returns False if the link did not open."""
        addresses = random.sample(self._addresses, len(self._addresses))
        async with contextlib.AsyncExitStack() as stack:
            try:
                link, _ = await dialler.dial(addresses, self._context, "none")
                link.limits = connections.link_limits(hello.keepalive_ms, _FRAME_BYTES_MAX)
                handle = functools.partial(self.methods.handle, HUB)
                await stack.enter_async_context(connections.running(link, handle))
                await connections.call(link, HELLO, hello)
            except HubUnreachable, OutcomeUnknown, Unavailable:
                return False
            await self._report_regularly(link)
        return True

    def reconnect(self) -> None:
        """Drop the link and dial again, without the random pause of a real site."""
        self.has_reported = False
        self._redial.set()

    async def _report_regularly(self, link: LinkConnection) -> None:
        while not self._redial.is_set():
            request = report.SendReport(
                clock_ms=int(time.time() * 1_000), report=_busy_report(self.parked)
            )
            receipt = await connections.call(link, report.SEND_REPORT, request)
            self.has_reported = receipt.has_report and not self._redial.is_set()
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self._redial.wait(), _REPORT_EVERY_S)

    async def _inspect(self, _hub: str, request: recovery.InspectRequest) -> recovery.InspectReply:
        blank = dict.fromkeys(request.environments, recovery.Inventory())
        return recovery.InspectReply(environments=blank)

    async def _sync(self, _hub: str, request: deployment.SyncRequest) -> deployment.SyncReply:
        empty = deployment.EnvironmentStatus()
        return deployment.SyncReply(
            environments={name: self._statuses.get(name, empty) for name in request.environments}
        )

    async def _deploy(self, _hub: str, request: deployment.DeployRequest) -> deployment.ChangeReply:
        triggers = request.settings["triggers"]
        self._statuses[request.environment] = deployment.EnvironmentStatus(
            settings=releases.digest(request.settings),
            processes={
                process: deployment.Active(version=version, trigger_on=process in triggers)
                for folder in request.folders
                for process, version in folder.items()
            },
        )
        self.deployments += 1
        return deployment.ChangeReply()


def report_bytes() -> int:
    """Return the size of a report on the link."""
    return len(_busy_report().model_dump_json())


@functools.cache
def _busy_report(parked: int = 0) -> report.SiteReport:
    """Return the report of a busy site, which is never unchanged and so always sent in full."""
    counts = {"running": 4, "pending": 12, "completed": 48_000, "failed": 31, "per_minute": 800}
    names = [f"process-{number}" for number in range(PROCESSES)]
    now_ms = int(time.time() * 1_000)
    disk = {"disk_total_bytes": 500 * 10**9, "disk_free_bytes": 320 * 10**9}
    execution = {"environment": ENVIRONMENT, "accepted_at_ms": now_ms, "changed_at_ms": now_ms}
    failure = {"state": "FAILED", "step": "book-order", "error_code": "http_status"}
    outbox = {"environment": ENVIRONMENT, "site": HUB, "target_environment": ENVIRONMENT}
    return report.SiteReport.model_validate(
        {
            "nodes": [{"id": f"n{n}", "voter": True, "up": True, **disk} for n in range(3)],
            "environments": [{"environment": ENVIRONMENT, "parked": parked, **counts}],
            "processes": [{"environment": ENVIRONMENT, "process": n, **counts} for n in names],
            "outboxes": [{**outbox, "target_process": name} for name in names[:2]],
            "alerts": [{"name": "ExecutionsParked", "severity": "ticket", "began_at_ms": now_ms}],
            "executions": [
                {
                    "id": secrets.token_hex(13),
                    "process": names[number % PROCESSES],
                    "version": secrets.token_hex(6),
                    **execution,
                    **failure,
                }
                for number in range(report.EXECUTIONS_MAX)
            ],
        }
    )
