"""Sign in through the cluster's OIDC provider with the device authorization grant (RFC 8628)."""

import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.client import routes

_ACTION: Final = "sign in through the identity provider"
_RETRY_HINT: Final = "molecule login --oidc"
_SLOW_DOWN_MS: Final = 5_000
_INTERVAL_MS_MIN: Final = 1_000


def sign_in(
    cluster: ClusterClient, *, sleep: Callable[[float], None] = time.sleep
) -> Mapping[str, Any]:
    """Print the provider's URL, wait until the user has signed in there, and return the session."""
    started = cluster.request(routes.START_DEVICE_LOGIN.request(_ACTION)).value
    output.print_status(f"open {started['url']}")
    output.print_status(f"and confirm the code {started['user_code']}")
    poll = routes.POLL_DEVICE_LOGIN.request(_ACTION, body={"device_code": started["device_code"]})
    left_ms, interval_ms = started["expires_in_ms"], max(started["interval_ms"], _INTERVAL_MS_MIN)
    while left_ms > 0:
        sleep(interval_ms / 1000)
        left_ms -= interval_ms
        try:
            session = dict(cluster.request(poll).value)
        except Failure as failure:
            if failure.problem in ("unauthenticated", "forbidden"):
                failure.then = f"start again with: {_RETRY_HINT}"
            raise
        state = session.pop("state")
        if state == "signed_in":
            return session
        if state == "slow_down":
            interval_ms += _SLOW_DOWN_MS
    raise Failure("the code expired before it was confirmed", hint=_RETRY_HINT)
