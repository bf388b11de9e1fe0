"""Workers stay within a cluster-wide session limit, however late the leader's grants arrive."""

import asyncio
import random
from collections import deque
from functools import cache

import pytest

from molecule.component.config import Config
from molecule.component.registry import discover
from molecule.connector_base.support.pools.callers import Caller
from molecule.definition.resources.build_results import Connection
from molecule.node.queries.connection_sessions import sessions_view
from molecule.scheduler.session_shares import SessionShares
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.connection_pools import ConnectionPools

sql = cache(lambda: discover(extensions=False).connector("sql"))


def a_connection(name="erp", **settings):
    return Connection(name, sql(), Config({"url": "postgresql://me@db/x", "pool": 4, **settings}))


def a_worker():
    worker = ConnectionPools()
    worker.update(w.SessionGrants(epoch=1))
    return worker


def exchange(leader, workers):
    for _ in range(3):
        for node, worker in workers.items():
            worker.update(leader.grant(node, [worker.report()], workers, now_ms=0))


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("total", [1, 3, 7])
async def test_sessions_max_holds_through_leader_changes_and_starves_no_worker(seed, total):
    chance, workers = random.Random(seed), {node: a_worker() for node in "abcd"}
    connection = a_connection(sessions_max=total)
    pools = {node: worker.slots("prod", connection) for node, worker in workers.items()}
    reports = {node: worker.report() for node, worker in workers.items()}
    grants, held = ({node: deque() for node in workers} for _ in range(2))
    served, peak = set(), 0
    for tick in range(1_500):
        if tick in (0, 50, 110, 300):
            leader = SessionShares(tick + 1, server_sessions_max=60)
        node = chance.choice("abcd")
        if chance.random() < 0.4:
            grants[node].append(leader.grant(node, [reports[node]], workers, now_ms=tick * 100))
        if grants[node] and chance.random() < 0.6:
            workers[node].update(grants[node].popleft())
        if held[node] and chance.random() < 0.3:
            pools[node].release(held[node].pop())
        if slot := pools[node].try_acquire(Caller()):
            held[node].append(slot)
            served.add(node)
        if chance.random() < 0.5:
            reports[node] = workers[node].report()
        peak = max(peak, sum(map(len, held.values())))
    assert (peak, served) == (total, set(workers))


async def test_the_sessions_of_a_lost_node_go_to_the_others():
    leader, workers = SessionShares(1, server_sessions_max=60), {"a": a_worker(), "b": a_worker()}
    a, _ = (each.slots("prod", a_connection(sessions_max=4)) for each in workers.values())
    exchange(leader, workers)
    assert a.size == 2
    exchange(leader, {"a": workers["a"]})
    assert a.size == 4


async def test_twelve_busy_workers_with_fifteen_connections_each_fit_one_server():
    leader, workers = SessionShares(1, server_sessions_max=60), {n: a_worker() for n in range(12)}
    pools = [
        worker.slots(environment, a_connection(name))
        for worker in workers.values()
        for environment in ("dev", "test", "prod")
        for name in "abcde"
    ]
    for expected in (48, 60, 60):
        for pool in pools:
            pool.try_acquire(Caller())
        assert sum(pool.in_use for pool in pools) == expected
        exchange(leader, workers)


async def test_the_view_names_the_processes_that_wait():
    leader, workers = SessionShares(1, server_sessions_max=60), {"n1": a_worker()}
    pool = workers["n1"].slots("prod", a_connection(pool=1))
    slot, waiting = (
        pool.try_acquire(Caller("load")),
        asyncio.create_task(pool.acquire(Caller("api"))),
    )
    await asyncio.sleep(0)
    exchange(leader, workers)
    assert sessions_view(leader.usage("prod/erp"))["processes"] == [
        {"process": "api", "in_use": 0, "waiting": 1, "nodes": ["n1"]},
        {"process": "load", "in_use": 1, "waiting": 0, "nodes": ["n1"]},
    ]
    assert sessions_view(leader.usage("test/erp"))["open"] == 0
    pool.release(slot)
    await waiting


@pytest.mark.parametrize(("settings", "size"), [({}, None), ({"sessions_max": 3}, 3)])
def test_a_connection_without_a_pool_is_limited_only_by_sessions_max(settings, size):
    pool = ConnectionPools().slots("prod", a_connection(pool=None, **settings))
    assert (pool and pool.size) == size
