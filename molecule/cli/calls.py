"""Send API requests to a cluster, failing over to the next node when one does not respond.

Invariant: a request that may already have taken effect is retried only if it is idempotent.
Otherwise the command exits with code 3 (outcome unknown).
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import TracebackType
from typing import Any, Final, Self
from urllib.parse import quote

import httpx2
import orjson

from molecule.cli import output
from molecule.cli.context import PLACE, Context
from molecule.cli.failures import ExitCode, Failure, from_problem

_CONNECT_S: Final = 3.0
_ANSWER_S: Final = 30.0
WORK_S: Final = 60.0
"""Extra timeout for requests that make a worker process every file of a repository."""
_ASK_ANOTHER: Final = frozenset({"no_leader", "unavailable", "draining", "outcome_unknown"})
_HIDES: Final = frozenset({404, 410, 429, 503, 507})
"""Statuses that do not prove that an earlier attempt failed. That attempt may have finished, or its
record may have been purged.
"""
_FROM_BEHIND: Final = 500
_NOT_SERVED: Final = "nothing is served at "
"""Prefix of the problem detail that nodes return for an unknown path, stable since 0.1.0."""
_KEPT: Final = "/:%"
"""Characters left unescaped in a path. Names may contain others that would end the path."""
_NEVER_SENT: Final = (httpx2.ConnectError, httpx2.ConnectTimeout, httpx2.PoolTimeout)


@dataclass(frozen=True, slots=True)
class Call:
    """An API request, and whether it is safe to retry after an unknown outcome."""

    action: str
    """The user's intent as shown in error messages, such as `cancel e1`."""
    method: str
    path: str
    query: Mapping[str, str] = field(default_factory=dict)
    body: Any = None
    key: str = ""
    wait_s: float = 0.0
    """Seconds added to the default response timeout."""
    is_repeatable: bool = True


@dataclass(frozen=True, slots=True)
class Answer:
    """The parsed JSON body and the HTTP status of an API response."""

    value: Any
    status: int


class Cluster:
    """An HTTP client for all nodes listed in a context. Use it as a context manager."""

    def __init__(
        self,
        context: Context,
        *,
        transport: httpx2.BaseTransport | None = None,
        expired_too: bool = False,
    ) -> None:
        """Create the client; `allow_expired` accepts nodes whose certificates have expired."""
        self.context = context
        token = context.token()
        headers = {"authorization": f"Bearer {token}"} if token else {}
        self._http = httpx2.Client(
            verify=context.trust(expired_too=expired_too) if transport is None else False,
            transport=transport,
            trust_env=False,
            headers=headers,
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._http.close()

    def ask(self, call: Call) -> Answer:
        """Send the request to each node in turn and return the first successful response.

        Raises `Failure`, with a suggested fix, if the request is rejected or no node responds.
        """
        if "" in call.path.split("/")[1:]:
            raise Failure(
                f"{call.action}: a required name is empty",
                then="provide the name; check whether a shell variable is unset",
                code=ExitCode.WRONG_USAGE,
            )
        silent: list[str] = []
        refused: Failure | None = None
        is_unsure = False
        for url in self.context.urls:
            try:
                answer = self._send(url, call)
            except KeyboardInterrupt:
                if call.key:
                    output.talk(f"the request may have been accepted; retry with --key {call.key}")
                raise
            except _NEVER_SENT as error:
                silent.append(f"{url}: {_reason(error)}")
                continue
            except httpx2.TransportError as error:
                if not call.is_repeatable:
                    raise _unknown(call, url, error) from None
                is_unsure = call.method != "GET"
                silent.append(f"{url}: {_reason(error)}")
                continue
            if answer.status < httpx2.codes.BAD_REQUEST:
                return answer
            if str(answer.value.get("detail", "")).startswith(_NOT_SERVED):
                refused = _too_old(call, url)  # During an upgrade, a newer node may serve it.
                continue
            is_safe = answer.value.get("definite") or call.is_repeatable
            is_unsure |= call.method != "GET" and not answer.value.get("definite")
            problem = answer.value
            if is_unsure and answer.status in _HIDES:
                problem = {**problem, "definite": False}
            refused = from_problem(
                call.action, problem, context=self.context.source, path=call.path
            )
            if answer.value.get("code") not in _ASK_ANOTHER or not is_safe:
                raise refused
        raise refused or self._nobody(call, silent, is_unsure=is_unsure)

    def look(self, url: str, path: str, *, within_s: float) -> tuple[int, bytes]:
        """Send a GET to one node and return the status and body, whatever the status.

        Raises `httpx2.TransportError` if the node does not respond.
        """
        timeout = httpx2.Timeout(within_s, connect=min(within_s, _CONNECT_S))
        answer = self._http.get(f"{url}{path}", timeout=timeout)
        return answer.status_code, answer.content

    def _send(self, url: str, call: Call) -> Answer:
        headers = {"idempotency-key": call.key} if call.key else {}
        if call.body is not None:
            headers["content-type"] = "application/json"
        answer = self._http.request(
            call.method,
            f"{url}{quote(call.path, safe=_KEPT)}",
            params=dict(call.query),
            content=orjson.dumps(call.body) if call.body is not None else None,
            headers=headers,
            timeout=httpx2.Timeout(call.wait_s + _ANSWER_S, connect=_CONNECT_S),
        )
        try:
            value = orjson.loads(answer.content)
        except orjson.JSONDecodeError:
            value = None
        if not isinstance(value, dict):
            # A proxy returns 5xx when it times out, but the request it forwarded may still succeed.
            is_unsure = call.method != "GET" and answer.status_code >= _FROM_BEHIND
            then = f"check `urls` in {self.context.source}"
            if is_unsure and call.key:
                then += f"\nthen retry with --key {call.key}"
            raise Failure(
                f"{call.action}: the response from {url} is not a Molecule API response",
                why=f"status {answer.status_code}, {len(answer.content)} bytes",
                then=then,
                code=ExitCode.OUTCOME_UNKNOWN if is_unsure else ExitCode.FAILED,
            )
        return Answer(value, answer.status_code)

    def _nobody(self, call: Call, silent: list[str], *, is_unsure: bool) -> Failure:
        then = f"{_start(self.context)}, or fix `urls` in {self.context.source}"
        if any("certificate has expired" in reason for reason in silent):
            then = (
                "list the expired certificates and how to renew them with:\nmolecule ca "
                "status --expired-certificate-ok"
            )
        elif all("CERTIFICATE_VERIFY_FAILED" in reason for reason in silent):
            then = (
                f"fix `ca` in {self.context.source}: the node certificates were signed by a "
                "different CA"
            )
        if call.key:
            then += f"\nthen retry with --key {call.key}"
        return Failure(
            f"{call.action}: no node is reachable",
            why="\n".join(silent),
            then=then,
            code=ExitCode.OUTCOME_UNKNOWN if is_unsure else ExitCode.FAILED,
        )


def _unknown(call: Call, url: str, error: httpx2.TransportError) -> Failure:
    return Failure(
        f"{call.action}: the outcome is unknown",
        why=f"{url}: {_reason(error)}",
        then="check whether the command took effect before you retry it",
        code=ExitCode.OUTCOME_UNKNOWN,
    )


def _too_old(call: Call, url: str) -> Failure:
    return Failure(
        f"{call.action}: the cluster does not serve {call.path}",
        why=(
            f"either a name contains a /, or {url} and all other reachable nodes run an older "
            "version"
        ),
        then="fix the name, or check node versions with `molecule node list` and upgrade",
    )


def _start(context: Context) -> str:
    folder = Path(context.source).parent
    if not (folder / "cluster.json").is_file():
        return "start the nodes"
    elsewhere = "" if folder.resolve() == PLACE.parent.resolve() else f" --folder {folder}"
    return f"start the nodes with `molecule up{elsewhere}`"


def _reason(error: httpx2.TransportError) -> str:
    return str(error) or type(error).__name__
