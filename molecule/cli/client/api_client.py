"""Send a command's API requests through `molecule.client`, and explain their errors.

A request whose outcome is unknown ends the command with exit code 3.
"""

from pathlib import Path
from types import TracebackType
from typing import Final, Self
from urllib.parse import unquote

import httpx2

from molecule.cli.client import missed_sites, output
from molecule.cli.client.doctor_finding import describe_staleness
from molecule.cli.client.failures import ExitCode, Failure, from_context_error, from_problem
from molecule.cli.client.site_notices import site_notices
from molecule.client import errors, routes
from molecule.client.context_file import DEFAULT_CONTEXT_PATH, Context
from molecule.client.failover import ApiRequest, ApiResponse, Model_co
from molecule.client.generated_keys import KEYS
from molecule.client.transport import CONNECT_TIMEOUT_S, default_headers, send
from molecule.model.hybrid import site_header

__all__ = ["ApiRequest", "ApiResponse", "ClusterClient"]

_INCONCLUSIVE_STATUSES: Final = frozenset({404, 410, 429, 503, 507})
"""HTTP statuses of a retry that do not prove that an earlier attempt had no effect. That attempt
may have finished, or its record may have been purged.
"""


class ClusterClient:
    """An HTTP client for all nodes listed in a context. Use it as a context manager."""

    def __init__(
        self,
        context: Context,
        *,
        transport: httpx2.BaseTransport | None = None,
        allow_expired: bool = False,
        reason: str = "",
        site: str | None = None,
    ) -> None:
        """Create the client; `allow_expired` accepts nodes whose certificates have expired."""
        self.context = context
        try:
            headers = default_headers(context, reason)
            tls = context.ssl_context(allow_expired=allow_expired) if transport is None else False
        except errors.ContextError as error:
            raise from_context_error(error) from None
        if site is not None:
            headers[site_header.NAME] = _checked_site(site)
        self.site = site
        self.is_hub = False
        """Whether `get_from_node` must ask for the cluster's own data, without its sites'."""
        self._relaying_urls: set[str] = set()
        self._notices: set[str] = set()
        self._http = httpx2.Client(
            verify=tls,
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

    def request(
        self, call: ApiRequest[Model_co], *, is_lookup: bool = False
    ) -> ApiResponse[Model_co]:
        """Send the request to each node in turn and return the first successful response.

        Raises `Failure`, with a suggested fix, if the request is rejected or no node responds.
        With `is_lookup`, the user does not see the response, so its sites are not mentioned.
        """
        if "" in call.path.split("/")[1:]:
            raise Failure(
                f"{call.action}: a required name is empty",
                hint="provide the name; check whether a shell variable is unset",
                code=ExitCode.WRONG_USAGE,
            )
        try:
            _, response = send(
                self._http,
                self.context.urls,
                call,
                before_attempt=lambda url: self._require_relay(url, call),
            )
        except KeyboardInterrupt:
            if call.key:
                output.print_status(
                    f"the request may have been accepted; retry with --key {call.key}"
                )
            raise
        except errors.Rejected as error:
            if (corrected := KEYS.corrected(call, error)) is not None:
                return self.request(corrected)
            raise self._rejection_failure(call, error) from None
        except errors.Unreachable as error:
            raise self._unreachable_failure(call, error) from None
        except errors.InvalidResponse as error:
            raise self._invalid_response_failure(call, error) from None
        except errors.ConnectionLost as error:
            raise _outcome_unknown(call, error) from None
        except errors.NotServed as error:
            raise _path_not_served(call, error) from None
        if not call.is_download and (warning := describe_staleness(response.value)):
            output.print_status(f"warning: {warning}")
        for notice in () if call.is_download or is_lookup else site_notices(response.value):
            if notice not in self._notices:  # A command may poll, or read many pages.
                self._notices.add(notice)
                output.print_status(notice)
        if call.method != "GET" and not call.rolls_out and self.site is None:
            missed_sites.record(response.value)
        return response

    def get_from_node(self, url: str, path: str, *, within_s: float) -> tuple[int, bytes]:
        """Send a GET to one node and return the status and body, whatever the status.

        Raises `httpx2.TransportError` if the node does not respond.
        """
        if self.site is not None:
            raise Failure(
                "this command contacts each node directly, so it cannot be relayed to a site",
                hint=f"run it at the site, or see `molecule cluster status --site {self.site}`",
                code=ExitCode.WRONG_USAGE,
            )
        timeout = httpx2.Timeout(within_s, connect=min(within_s, CONNECT_TIMEOUT_S))
        is_own = self.is_hub and path.startswith(routes.PREFIX)
        headers = {site_header.NAME: "hub"} if is_own else None
        response = self._http.get(f"{url}{path}", timeout=timeout, headers=headers)
        return response.status_code, response.content

    def _require_relay(self, url: str, call: ApiRequest) -> None:
        """Check that the header reaches a node that knows it. Any other would act on the hub."""
        if self.site is None or url in self._relaying_urls:
            return
        probe = self._http.get(url + routes.LIVENESS_PATH, timeout=CONNECT_TIMEOUT_S)
        if probe.headers.get(site_header.NAME) != self.site:
            raise Failure(
                f"{call.action}: {url} cannot relay requests to a site",
                why="a proxy removes the header Molecule-Site",
                hint="use the context of a hub, and let proxies pass the header",
            )
        self._relaying_urls.add(url)

    def _rejection_failure(self, call: ApiRequest, error: errors.Rejected) -> Failure:
        problem = dict(error.problem)
        if not error.definite and problem["status"] in _INCONCLUSIVE_STATUSES:
            problem = {"idempotency_key": call.key, **problem, "definite": False}
        return from_problem(
            call.action,
            problem,
            context=self.context.source,
            path=call.path,
            uses_token_variable=bool(self.context.bearer),
        )

    def _invalid_response_failure(self, call: ApiRequest, error: errors.InvalidResponse) -> Failure:
        hint = f"check `urls` in {self.context.source}"
        if not error.definite and call.key:
            hint += f"\nthen retry with --key {call.key}"
        return Failure(error.what, why=error.why, hint=hint, code=_exit_code(error))

    def _unreachable_failure(self, call: ApiRequest, error: errors.Unreachable) -> Failure:
        hint = f"{_start_hint(self.context)}, or fix `urls` in {self.context.source}"
        if any("certificate has expired" in reason for reason in error.reasons):
            hint = (
                "list the expired certificates and how to renew them with:\nmolecule ca "
                "status --expired-certificate-ok"
            )
        elif all("CERTIFICATE_VERIFY_FAILED" in reason for reason in error.reasons):
            hint = (
                f"fix `ca` in {self.context.source}: the node certificates were signed by a "
                "different CA"
            )
        if call.key:
            hint += f"\nthen retry with --key {call.key}"
        return Failure(
            f"{call.action}: no node is reachable",
            why="\n".join(error.reasons),
            hint=hint,
            code=_exit_code(error),
            is_retryable=error.retryable,
        )


def _checked_site(site: str) -> str:
    if not site_header.VALUE.fullmatch(site):
        raise Failure(
            f"--site {site!r} is not the name of a site",
            hint="see `molecule site list`; if the name is empty, a shell variable may be unset",
            code=ExitCode.WRONG_USAGE,
        )
    return site


def _outcome_unknown(call: ApiRequest, error: errors.ConnectionLost) -> Failure:
    return Failure(
        f"{call.action}: the outcome is unknown",
        why=error.reason,
        hint="check whether the command took effect before you retry it",
        code=ExitCode.OUTCOME_UNKNOWN,
    )


def _path_not_served(call: ApiRequest, error: errors.NotServed) -> Failure:
    return Failure(
        f"{call.action}: the cluster does not serve {unquote(call.path)}",
        why=(
            f"either a name contains a /, or {error.url} and all other reachable nodes run an "
            "older version"
        ),
        hint="fix the name, or check node versions with `molecule node list` and upgrade",
        code=_exit_code(error),
    )


def _start_hint(context: Context) -> str:
    folder = Path(context.source).parent
    if not (folder / "cluster.json").is_file():
        return "start the nodes"
    folder_option = (
        "" if folder.resolve() == DEFAULT_CONTEXT_PATH.parent.resolve() else f" --folder {folder}"
    )
    return f"start the nodes with `molecule up{folder_option}`"


def _exit_code(error: errors.ClientError) -> ExitCode:
    return ExitCode.FAILED if error.definite else ExitCode.OUTCOME_UNKNOWN
