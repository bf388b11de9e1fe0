"""Ask a database's catalog whether the requests of a group can affect each other through a step.

A view may hide a random value, and a table's rows may satisfy each other's foreign keys.
"""

import asyncio
import time
from typing import Final

from molecule.component.batches.table_uses import TableUse
from molecule.component.contract import CallContext
from molecule.engine.protocol.instructions import PerformRequest
from molecule.model.effect import Effect
from molecule.model.errors import MoleculeError
from molecule.worker.runtime.opened_process import OpenedProcess

_TIMEOUT_S: Final = 5.0
_VALID_S: Final = 2.0
"""For this long, the catalog is not read again."""


async def are_independent(item: PerformRequest, opened: OpenedProcess) -> bool:
    """Return whether a step may serve several callers. An unreadable catalog proves nothing."""
    step = item.step
    if (check := step.capabilities.check_tables) is None:
        return True
    verdict, until_s = opened.table_verdicts.get(step.path, (False, 0.0))
    if time.monotonic() < until_s:
        return verdict
    use = TableUse((step.component,), step.effect is not Effect.PURE, is_local=True)
    deadline = asyncio.get_running_loop().time() + _TIMEOUT_S
    call = CallContext(item.effect_key, _TIMEOUT_S, deadline, lambda: None)
    try:
        is_known = step.component.all_tables() is not None
        verdict = is_known and await check(await opened.client_of(step), (use,), call)
    except MoleculeError:
        verdict = False
    opened.table_verdicts[step.path] = verdict, time.monotonic() + _VALID_S
    return verdict
