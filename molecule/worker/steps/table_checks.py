"""Ask a connection whether the iterations of a loop can affect each other through its tables."""

import asyncio
from typing import Any, Final

from molecule.component.contract import CallContext
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.errors import StepError

_TIMEOUT_S: Final = 5.0


async def answer(item: PerformRequest, client: Any) -> tuple[tuple[str, bool], ...]:
    """Answer the `table_questions` of a request. A catalog that cannot be read proves nothing."""
    check, answers = item.step.capabilities.check_tables, []
    deadline = asyncio.get_running_loop().time() + _TIMEOUT_S
    call = CallContext(item.effect_key, _TIMEOUT_S, deadline, lambda: None)
    for loop, uses in item.table_questions:
        try:
            answers.append((loop, check is not None and await check(client, uses, call)))
        except StepError:
            answers.append((loop, False))
    return tuple(answers)
