"""Record the requests that this node's listeners accept and refuse, and report broken senders.

Invariant: refusals cause at most one command for each listener in each `_EVERY_S`.
"""

import asyncio
from collections import defaultdict
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, Final

import orjson
import structlog

from molecule.cluster.commands import VERSION
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import Denied, MoleculeError, NotFound
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.gateway import ListenerRefusalArguments
from molecule.node.agent.activity_reports import NodeActivity
from molecule.node.submission.refused_senders import Proof, Refusal, RefusedSenders, Report
from molecule.telemetry import activity
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1.worker_pb2 import Activity

_log = structlog.get_logger()

_EVERY_S: Final = 5.0
_Name = tuple[str, str]


class ListenerHealth:
    """The outcomes of requests to HTTP listeners, for their status and for failure routes."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        reports: NodeActivity,
        has_run: Callable[[str, str], Awaitable[bool]],
        propose: Callable[[Sequence[c.Command]], Awaitable[Any]],
        now_ms: Callable[[], int],
    ) -> None:
        """`has_run` returns whether the history has an execution of an environment's process."""
        self._state, self._reports, self._now_ms = state, reports, now_ms
        self._has_run, self._propose = has_run, propose
        self._senders = defaultdict[_Name, RefusedSenders](RefusedSenders)
        self._unsent: dict[_Name, Report] = {}

    def record_reply(self, request: d.SubmitRequest, reply: d.SubmitReply) -> None:
        """Record the result of a request that has passed the listener's authentication."""
        name, address = (request.environment, request.process), _host(request.credentials)
        for result in reply.results:
            if not result.refused_code:
                self._senders[name].record_accepted(address)
                activity.record_success(self._edit(name), now_ms=self._now_ms())
            elif result.refused_definite and not result.refused_retryable:
                code, message = result.refused_code, result.refused_message
                self.record_refusal(name, Refusal(code, message, address, Proof.AUTHENTICATED))

    def record_error(self, request: d.SubmitRequest, error: MoleculeError) -> None:
        """Record an error that a request to a listener has raised."""
        if error.retryable or not error.definite or isinstance(error, NotFound):
            return
        sent, proof = request.credentials, Proof.AUTHENTICATED
        if isinstance(error, Denied):
            proof = Proof.UNVERIFIED if sent.bearer or sent.certificate else Proof.NONE
        refusal = Refusal(error.code, error.message, _host(sent), proof)
        self.record_refusal((request.environment, request.process), refusal)

    def record_failed_check(self, request: d.ActRequest, error: MoleculeError) -> None:
        """Record that a signature or password was refused, or that the key could not be read."""
        if error.retryable or isinstance(error, NotFound) or error.facts.get("ping"):
            return
        proof = Proof.NONE if error.facts.get("credentials_missing") else Proof.UNVERIFIED
        refusal = Refusal(error.code, error.message, _host(request.credentials), proof)
        self.record_refusal((orjson.loads(request.json)["environment"], request.id), refusal)

    def record_gateway_refusal(self, request: d.ActRequest) -> None:
        """Record a request that the gateway has refused, for example for its size or syntax."""
        fields: ListenerRefusalArguments = orjson.loads(request.json)
        proof = Proof.UNVERIFIED if fields["has_credentials"] else Proof.NONE
        proof = Proof.AUTHENTICATED if fields["is_authenticated"] else proof
        refusal = Refusal(fields["code"], fields["message"], _host(request.credentials), proof)
        self.record_refusal((fields["environment"], request.id), refusal)

    def record_refusal(self, name: _Name, refusal: Refusal) -> None:
        """Record a refusal by the listener of (environment, process), if that exists."""
        state = self._state()
        deployment = state.deployments.get((name[0], ProcessName(name[1])))
        if deployment is None:
            return
        listener = state.versions[deployment.process, deployment.version].listener
        if listener is None:
            return
        if listener.auth == "none":
            refusal = refusal._replace(proof=Proof.UNVERIFIED)
        is_webhook, now_ms = listener.reply != "result", self._now_ms()
        self._senders[name].record_refused(refusal, is_webhook=is_webhook, now_ms=now_ms)
        entry = self._edit(name)
        entry.refusals += 1
        # A stray request must not hide the cause of a working sender's refusals.
        if refusal.proof is not Proof.NONE or not activity.is_failing(entry):
            code, message = refusal.code, refusal.message
            activity.record_error(entry, code, message, now_ms=now_ms, is_isolated=True)

    async def run(self) -> None:
        """Report broken senders until cancelled."""
        while True:
            await asyncio.sleep(_EVERY_S)
            try:
                await self.report()
            except MoleculeError as error:
                _log.info("refusals_put_off", reason=error.message)

    async def report(self) -> None:
        """Mark the listeners that refuse a working sender, and notify their failure routes."""
        for name, senders in list(self._senders.items()):
            if not senders.has_unreported or name in self._unsent:
                continue
            if not senders.has_worked and await self._has_run(*name):
                senders.has_worked = True
            if (report := senders.take_report(now_ms=self._now_ms())) is not None:
                entry = self._edit(name)
                entry.failing_at_ms = entry.error_at_ms
                self._unsent[name] = report
        for name, report in list(self._unsent.items()):
            await self._notify(name, report)
            del self._unsent[name]

    async def _notify(self, name: _Name, report: Report) -> None:
        state, latest = self._state(), report.latest
        environment = state.environments.get(name[0])
        if environment is not None and environment.failure_routes:
            command = c.ReportRefusal(
                environment=name[0],
                process=name[1],
                count=report.times,
                error_code=latest.code,
                error=latest.message[: activity.ERROR_LENGTH_MAX],
            )
            await self._propose([c.Command(version=VERSION, report_refusal=command)])

    def _edit(self, name: _Name) -> Activity:
        return self._reports.edit(Activity.INPUT, f"{name[0]}/{name[1]}")


def _host(caller: d.Credentials) -> str:
    """Return a caller's address without the port, which changes with each connection."""
    return caller.address.rpartition(":")[0]
