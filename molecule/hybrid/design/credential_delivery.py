"""Wait until a site has the credentials that an author has just typed at the hub."""

import asyncio
import contextlib
from typing import Final

from molecule.hybrid.routing import CallRouter
from molecule.model.hybrid.deployment import READ_ROLLOUT, RolloutQuery

_WITHIN_S: Final = 5.0
_POLL_S: Final = 0.1


async def wait(calls: CallRouter, environment: str, site: str) -> None:
    """Return when no delivery is under way, or after a few seconds. The site is not asked."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_WITHIN_S):
            while await _is_under_way(calls, environment, site):  # noqa: ASYNC110 - only the leader knows
                await asyncio.sleep(_POLL_S)


async def _is_under_way(calls: CallRouter, environment: str, site: str) -> bool:
    rollout = await calls.call_leader(READ_ROLLOUT, RolloutQuery(environment=environment))
    return any(
        credential["state"] == "pending" and not credential["error_code"]
        for each in rollout.view["sites"]
        if each["site"] == site and each["connected"]
        for credential in each["credentials"]
    )
