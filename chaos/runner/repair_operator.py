"""An operator who sends repair commands twice, and to several nodes at once.

Invariant: no command consents to repeating an effect, and none dismisses a failure.
"""

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final

from chaos.runner import final_reads
from chaos.runner.client import Client, succeeded
from chaos.runner.cluster_under_test import ClusterUnderTest
from molecule.chaos.history.records import Answered, Repair
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.model.errors import NotFound

_LIST_WITHIN_S: Final = 2.0
_FINISHED_WITHIN_S: Final = 120.0


@dataclass(slots=True)
class RepairOperator:
    """Repairs the failures of some processes through the public API."""

    cluster: ClusterUnderTest
    client: Client
    processes: tuple[str, ...]
    _sent: list[Repair] = field(default_factory=list)
    _accepted: Counter[str] = field(default_factory=Counter)

    async def repair_one(self) -> None:
        """Race two commands for one open failure, and repeat them together with an earlier one."""
        rng = self.client.rng
        try:
            # A frozen node must not keep the operator idle for the whole fault.
            async with asyncio.timeout(_LIST_WITHIN_S):
                commands = await self._commands_for_a_failure(rng.choice(self.processes))
        except TimeoutError:
            return
        if not commands:
            return
        rarest = min(commands, key=lambda one: self._accepted[one.command])
        pair = (rarest, rng.choice(commands))
        self._sent += pair
        await self._send_at_once(pair)
        await self._send_at_once((*pair, rng.choice(self._sent)))

    async def repair_all(self) -> str:
        """Repeat a bulk repair until nothing is open. Return a problem, or an empty string."""
        commands = [Repair(command="repair", subject=name) for name in self.processes]

        async def poll() -> bool | None:
            if not await self._is_idle():
                return None
            answers = await self._send_at_once(commands)
            return all(one.code == NotFound.code for one in answers) or None

        try:
            await poll_until(poll, what="the repairs", within_s=_FINISHED_WITHIN_S, pause_s=1.0)
        except PollTimeout:
            return f"failures were still open after {_FINISHED_WITHIN_S:.0f} s of bulk repairs"
        return ""

    async def _is_idle(self) -> bool:
        page = await self.cluster.get(await self.cluster.leader(), "/api/v1/bulk-actions")
        if page is None or any(one["state"] == "running" for one in page["items"]):
            return False
        return await final_reads.wait_until_drained(self.cluster)

    async def _commands_for_a_failure(self, process: str) -> list[Repair]:
        node = self.client.rng.choice(self.cluster.nodes)

        async def listed(path: str, **query: str) -> list[dict[str, Any]]:
            page = await self.cluster.get(node, f"/api/v1/{path}", process=process, **query)
            return page["items"] if page else []

        failed = {
            one["id"] for one in await listed("executions", state="FAILED", superseded="false")
        }
        letters = {one["execution"]: one["id"] for one in await listed("deadletters", state="open")}
        if not (failed or letters):
            return []
        execution = self.client.rng.choice(sorted({*failed, *letters}))
        commands = [Repair(command="retry", subject=execution)]
        if execution in letters:
            commands.append(Repair(command="redrive", subject=letters[execution]))
        else:
            commands.append(Repair(command="resume", subject=execution))
        return [*commands, Repair(command="repair", subject=process)]

    async def _send_at_once(self, commands: Sequence[Repair]) -> list[Answered]:
        """Send each command to another node."""
        nodes = self.client.rng.sample(self.cluster.nodes, len(commands))
        return await asyncio.gather(*map(self._send, nodes, commands))

    async def _send(self, node: str, ask: Repair) -> Answered:
        client = replace(self.client, name=f"operator at {node}", urls=(self.cluster.url(node),))
        answered = await client.repair(ask)
        self._accepted[ask.command] += succeeded(answered)
        return answered
