"""Waiting for what a cluster does, so that a failure tells what was seen last."""

from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

import httpx2

from molecule.cli.client.polling import PollTimeout, poll_until

Found = TypeVar("Found")


async def until_shown(
    look: Callable[[], Awaitable[Found | None]],
    what: str,
    within_s: float,
    last: Callable[[], object],
) -> Found:
    """The first answer of `look` that is not None; an AssertionError that shows `last()`."""
    try:
        return await poll_until(look, what=what, within_s=within_s, pause_s=0.2)
    except PollTimeout as error:
        raise AssertionError(f"{error}; last seen: {last()}") from error


async def insisted(ask: Callable[[], Awaitable[httpx2.Response]]) -> httpx2.Response:
    """The first answer of success. Asks again, as clients must, while the answer says it may help.

    Only for what may be asked twice: a submission with its key, an apply. Of a batch everything has
    to succeed.
    """
    answers: list[httpx2.Response] = []

    async def look() -> httpx2.Response | None:
        answers.append(answer := await ask())
        problems = _problems(answer)
        assert all(problem.get("retryable") for problem in problems), answer.text
        return None if problems else answer

    return await until_shown(look, "a success", 120, lambda: answers[-1].text)


async def settled(ask: Callable[[], Awaitable[httpx2.Response]]) -> httpx2.Response:
    """The first answer that is for good, success or not; what may pass by itself is waited for."""
    answers: list[httpx2.Response] = []

    async def look() -> httpx2.Response | None:
        answers.append(answer := await ask())
        return None if any(one.get("retryable") for one in _problems(answer)) else answer

    return await until_shown(look, "an answer for good", 120, lambda: answers[-1].text)


def _problems(answer: httpx2.Response) -> list[dict[str, Any]]:
    """What was refused: the request, or parts of a batch."""
    if not answer.is_success:
        return [answer.json()]
    if answer.status_code != httpx2.codes.MULTI_STATUS:
        return []
    return [each["problem"] for each in answer.json()["results"] if "problem" in each]
