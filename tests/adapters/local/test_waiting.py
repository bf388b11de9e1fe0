"""Polling ends with the awaited value or with a timeout error."""

import pytest

from molecule.cli.client.polling import PollTimeout, poll_until


async def test_waiting_ends_with_the_first_answer() -> None:
    answers = iter([None, None, 7])

    async def look() -> int | None:
        return next(answers)

    assert await poll_until(look, what="seven", within_s=20, pause_s=0) == 7


async def test_waiting_gives_up_and_says_for_what() -> None:
    async def look() -> int | None:
        return None

    with pytest.raises(PollTimeout, match="timed out after 0 s waiting for the moon"):
        await poll_until(look, what="the moon", within_s=0.01, pause_s=0.001)
