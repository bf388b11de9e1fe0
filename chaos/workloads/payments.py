"""A workload of `once` payments that fail, and an operator who repairs them during the faults."""

import asyncio
import itertools
from collections.abc import Mapping
from typing import Final

from chaos.runner.repair_operator import RepairOperator
from chaos.workloads.base import (
    WorkloadContext,
    declare_idempotent,
    declare_once,
    idempotent_step,
    once_step,
    process_header,
)
from molecule.chaos.history.header import DeclaredProcess

_ON_ERROR: Final = {"payments": "fail", "payouts": "dead_letter", "refunds": "fail_document"}
"""A refusal leaves a failed execution, a dead letter, or both."""
_APPROVE, _PAY, _NOTIFY = "approve", "slow_pay", "notify"
_REFUSALS: Final = ((_NOTIFY,), (_APPROVE,), (_PAY,), (_PAY, _NOTIFY), (_NOTIFY, _NOTIFY))
"""The requests of one payment that the target refuses. With two, its first repair fails too."""
_PAYMENT_PAUSE_S: Final = (0.8, 2.0)
_OPERATOR_PAUSE_S: Final = (0.3, 1.0)


class Payments:
    """Makes every payment fail before, at or after its `once` step."""

    name = "payments"

    def processes(self) -> Mapping[str, str]:
        """Return three processes that approve, pay and notify, and differ in `on_error`."""
        steps = (idempotent_step(_APPROVE), once_step(_PAY), idempotent_step(_NOTIFY))
        return {
            name: process_header(name)
            + "steps:\n"
            + "".join(f"{step}    on_error: {on_error}\n" for step in steps)
            for name, on_error in _ON_ERROR.items()
        }

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the steps, which an execution and its repairs perform between them."""
        steps = (*declare_idempotent(_APPROVE), *declare_once(_PAY), *declare_idempotent(_NOTIFY))
        process = DeclaredProcess(steps=steps, may_fail=True, is_repaired=True)
        return dict.fromkeys(_ON_ERROR, process)

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require a number of repairs that the operator reaches even if every fault delays it."""
        return {"repairs": max(1, int(4 * minutes))}

    async def run(self, context: WorkloadContext) -> None:
        """Run the paying client and the operator."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._pay(context))
            group.create_task(self._repair(context))

    async def finish(self, context: WorkloadContext) -> None:
        """Fix the cause of the failures, and repair those that are still open."""
        context.cluster.target.refusals.clear()
        if problem := await _operator(context).repair_all():
            context.trouble.append(problem)

    async def _pay(self, context: WorkloadContext) -> None:
        client = context.client("payments 0")
        cases = itertools.cycle(itertools.product(_REFUSALS, _ON_ERROR))
        while not context.stopping.is_set():
            key, (refused, process) = context.unique_name("payment"), next(cases)
            context.cluster.target.refusals.update((step, key) for step in refused)
            await context.submit_with_retries(client, process, key, {"name": key})
            await context.pause(client.rng.uniform(*_PAYMENT_PAUSE_S))

    async def _repair(self, context: WorkloadContext) -> None:
        operator = _operator(context)
        while not context.stopping.is_set():
            await operator.repair_one()
            await context.pause(context.rng.uniform(*_OPERATOR_PAUSE_S))


def _operator(context: WorkloadContext) -> RepairOperator:
    return RepairOperator(context.cluster, context.client("operator"), tuple(_ON_ERROR))
