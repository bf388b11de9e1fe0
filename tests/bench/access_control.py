"""CPU time that authentication and authorization add to a submission."""

import asyncio
from statistics import median
from typing import Final

from tests.bench import machine, processes
from tests.bench.bench_cluster import BenchCluster
from tests.bench.figures import Figures, Goal, Scale

_USERS: Final = 1_000
_GRANTS_PER_USER: Final = 10
_USERS_AT_ONCE: Final = 4
_PASSWORD: Final = "a benchmark password"
_CALLERS: Final = 128

OVERHEAD: Final = Goal("access-control", "CPU added by access control", "%", 5.0)


async def measure(site: BenchCluster, figures: Figures, scale: Scale) -> None:
    """Compare a user with limited grants and the admin token, which needs no lookup.

    Both run on one cluster. The order within the pairs alternates, so that drift cancels out.
    """
    seconds, pairs = (2.0, 4) if scale.is_quick else (5.0, 10)
    tokens = {"admin": site.local.files.token, "user": await populate(site, _USERS)}
    await site.load("callers", callers=_CALLERS, seconds=2.0, token=tokens["user"])
    added = []
    for pair in range(pairs):
        cpu_us = {}
        for name in sorted(tokens, reverse=bool(pair % 2)):
            used = await site.load("callers", callers=_CALLERS, seconds=seconds, token=tokens[name])
            cpu_us[name] = sum(us for role, us in used.us_each().items() if role != "client")
        added.append(100 * (cpu_us["user"] / cpu_us["admin"] - 1))
    figures.note(
        OVERHEAD,
        median(added),
        pairs=[round(percent, 1) for percent in added],
        load_average=machine.load_average(),
    )


async def populate(site: BenchCluster, users: int) -> str:
    """Create users with grants, and return the session token of one of them."""
    node = await site.leader()
    names = [f"user-{number}" for number in range(users)]
    for start in range(0, users, _USERS_AT_ONCE):
        await asyncio.gather(
            *(
                site.post(node, "/users", {"name": name, "password": _PASSWORD})
                for name in names[start : start + _USERS_AT_ONCE]
            )
        )
    # The grant that matches sorts last, so a submission is checked against all of a user's grants.
    environments = [f"a-team-{number}" for number in range(_GRANTS_PER_USER - 1)]
    grants = [
        {"subject": f"user:{name}", "role": "launcher", "environment": environment}
        for name in names
        for environment in (*environments, processes.ENVIRONMENT)
    ]
    await site.post(node, "/role-definitions", {"grants": grants})
    login = {"user": names[-1], "password": _PASSWORD, "cookie": False}
    return str((await site.post(node, "/auth/login", login))["token"])
