"""The faults and the routine changes of a company run."""

import asyncio
import contextlib
import math
import random
import time
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from tests.bench.bench_cluster import Disturbed
from tests.company.cluster import Company
from tests.company.processes import ENVIRONMENTS, Kind
from tests.company.traffic import Traffic

_RECOVERY_S: Final = 10.0
_TOKEN_OVERLAP_S: Final = 15.0


@dataclass(slots=True)
class Outages:
    """The periods in which a system was down or recovering."""

    _periods: list[tuple[float, float]] = field(default_factory=list)

    @contextlib.contextmanager
    def during(self) -> Iterator[None]:
        """Record the block as an outage."""
        self._periods.append((started_s := time.time(), math.inf))
        yield
        self._periods[-1] = (started_s, time.time() + _RECOVERY_S)

    def overlap(self, from_s: float, to_s: float = math.inf) -> bool:
        """Return whether an outage overlaps the period."""
        return any(start_s <= to_s and from_s <= end_s for start_s, end_s in self._periods)


@dataclass(slots=True)
class Faults:
    """Injects one fault at a time. Each method heals its fault and returns a description."""

    company: Company
    traffic: Traffic
    rng: random.Random
    survivor: str
    """The node that is never killed, because a restart would hide a leak."""
    node_outages: Outages = field(default_factory=Outages)
    database_outages: Outages = field(default_factory=Outages)

    def is_active_since(self, since_s: float) -> bool:
        """Return whether a node or the database has been down. Routine changes excuse nothing."""
        return self.node_outages.overlap(since_s) or self.database_outages.overlap(since_s)

    async def kill_leader(self) -> str:
        """Kill the leader, after moving the leadership away from the survivor."""
        with self.node_outages.during():
            async with asyncio.timeout(120):
                while (leader := await self.company.leader()) == self.survivor:
                    await self.company.post(leader, "/cluster/transfer", {})
                    await asyncio.sleep(3)
            return await self._kill(leader)

    async def kill_follower(self) -> str:
        """Kill a follower other than the survivor."""
        followers = [node for node in await self.company.followers() if node != self.survivor]
        with self.node_outages.during():
            return await self._kill(self.rng.choice(followers))

    async def _kill(self, node: str) -> str:
        # Payments that await their response at the kill are left in doubt.
        payment_received = self.company.systems.partner.payment_received
        payment_received.clear()
        payments = self.rng.choices(self.company.of_kind(Kind.PAYMENT), k=6)
        await self.traffic.send_to_each(payments, callers=len(payments))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(payment_received.wait(), 10)
        self.company.kill(node)
        killed_s = time.monotonic()
        await self.company.until_gone(node)
        await self.company.until_triggers_run(without=node)
        seconds = time.monotonic() - killed_s
        await self.company.start(node)
        return f"all triggers ran {seconds:.1f} s after {node} was killed"

    async def restart_database(self) -> str:
        """Kill PostgreSQL, and start it again a few seconds later."""
        database, seconds = self.company.systems.database, self.rng.uniform(3, 15)
        with self.database_outages.during():
            await database.kill()
            await asyncio.sleep(seconds)
            await database.start()
            await self.company.until_triggers_run()
        return f"PostgreSQL was down for {seconds:.0f} s"

    async def deploy(self) -> str:
        """Change one process of each kind, and require results of the new versions."""
        kinds = [kind for kind in Kind if kind != Kind.REPLICATION]
        chosen = [self.rng.choice(self.company.of_kind(kind)) for kind in kinds]
        changed = [replace(process, revision=process.revision + 1) for process in chosen]
        started_s = time.monotonic()
        try:
            await self.company.deploy(changed)
        except Disturbed as error:
            # The rest of the run can still show whether work is lost.
            self.company.checker.add_violation(f"deployment failed: {error}")
            return "either version of the changed processes may be active"
        seconds = time.monotonic() - started_s
        await self.traffic.send_to_each(changed)
        return f"{len(changed)} changed processes were deployed in {seconds:.1f} s"

    async def change_credential(self) -> str:
        """Replace an environment's token for the partner, and then revoke the old token."""
        environment, partner = self.rng.choice(ENVIRONMENTS), self.company.systems.partner
        token = partner.issue_token(environment)
        await self.company.set_credential(environment, "partner-token", token)
        await asyncio.sleep(_TOKEN_OVERLAP_S)
        partner.revoke_older_tokens(environment)
        payments = self.company.of_kind(Kind.PAYMENT)
        await self.traffic.send(next(each for each in payments if each.environment == environment))
        return f"the partner's token for {environment} was replaced"


KINDS: Final[Mapping[str, Callable[[Faults], Awaitable[str]]]] = {
    "deploy": Faults.deploy,
    "kill_leader": Faults.kill_leader,
    "change_credential": Faults.change_credential,
    "restart_database": Faults.restart_database,
    "kill_follower": Faults.kill_follower,
}
