"""A worker compiles each active process once, and does no work for the idle ones."""

import asyncio
import gc
import random
from itertools import pairwise

import pytest

from molecule.config import Limits
from molecule.definition import package
from molecule.model.errors import NotFound
from molecule.node.workers.sent_packages import SentPackages
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.attempts.runner import Services
from molecule.worker.node_client.cluster_clock import ClusterClock
from molecule.worker.runtime import process_cache
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.runtime.received_packages import ReceivedPackages
from molecule.worker.services.trigger_host import TriggerHost
from molecule.worker.steps.step_executor import StepExecutor
from tests.adapters.node.deployment_site import REGISTRY
from tests.adapters.worker.services.test_trigger_runner import HeldLease
from tests.fakes.many_processes import SETTINGS, edited, encoded, record_parses, repository


def deliver(cache, files):
    built = package.build(encoded(files), "dev", REGISTRY)
    cache.put("environment:dev", built.environment_settings)
    for one in built.versions:
        cache.put(one.version, one.package)
    return {one.process: one.version for one in built.versions}


def test_an_evicted_process_is_freed_without_the_garbage_collector():
    cache = ProcessCache(REGISTRY, Limits())
    (version,) = deliver(cache, repository(1)).values()
    cache.open(version, "dev")
    cache.expire(now_s=0)
    gc.collect()
    cache.expire(now_s=86_400)
    assert (len(cache._entries), gc.collect()) == (0, 0)


def test_each_active_process_is_compiled_once(monkeypatch):
    cache = ProcessCache(REGISTRY, Limits())
    versions, parsed = deliver(cache, repository(80)), record_parses(monkeypatch)
    for version in [*versions.values()] * 2:
        cache.open(version, "dev")
    assert parsed == list(versions)


@pytest.mark.parametrize(
    ("old", "new", "reopened"),
    [
        ("p0: on", "p0: off", []),
        ("odd.test", "new.test", ["p1"]),
        ("values:", "record_documents: {p0: on}\nvalues:", ["p0"]),
        ("region: 1", "region: true", ["p0", "p1"]),
    ],
)
def test_new_settings_reopen_only_the_processes_that_read_them(monkeypatch, old, new, reopened):
    cache = ProcessCache(REGISTRY, Limits())
    for version in deliver(cache, repository(2)).values():
        cache.open(version, "dev")
    versions = deliver(cache, edited(repository(2), SETTINGS, old, new))
    parsed = record_parses(monkeypatch)
    for version in versions.values():
        cache.open(version, "dev")
    assert parsed == reopened


@pytest.mark.parametrize(
    "limit", [{"idle_process_kept_ms": 5_000}, {"idle_processes_bytes_max": 1}]
)
def test_only_the_longest_unused_process_is_evicted(monkeypatch, limit):
    monkeypatch.setattr(process_cache, "_IDLE_MIN", 1)
    cache = ProcessCache(REGISTRY, Limits(**limit))
    used, old, recent = deliver(cache, repository(3)).values()
    with cache.using(used, "dev"):
        for now_s, version in ((100, old), (104, recent)):
            cache.expire(now_s=now_s)
            cache.open(version, "dev")
        cache.expire(now_s=106)
        parsed = record_parses(monkeypatch)
        for version in (used, recent, old):
            cache.open(version, "dev")
    assert parsed == ["p1"]


@pytest.mark.parametrize("bytes_max", [2_000, 1_000_000])
def test_a_package_is_sent_again_only_if_the_worker_may_have_evicted_it(bytes_max):
    limits, rng, transfers = Limits(packages_cached_bytes_max=bytes_max), random.Random(1), 0
    sent, received = SentPackages(limits), ReceivedPackages(limits)
    for number in rng.sample([*range(1, 301)] * 3, 900):
        needed = w.PutPackage(version=f"v{number}", content=b"x" * number)
        for message in sent.messages_for(w.ToWorker(), [needed])[:-1]:
            received.put_package(message.package.version, message.package.content)
            transfers += 1
        assert received.package(needed.version) == needed.content
    assert (transfers == 300) is (bytes_max == 1_000_000)


async def test_a_compiled_process_does_not_wait_for_a_burst_of_compilations():
    cache, order = ProcessCache(REGISTRY, Limits()), []
    versions = deliver(cache, repository(5))
    cache.open(versions["p4"], "dev")

    async def start(name):
        await cache.wait_for_turn(versions[name], "dev")
        order.append(cache.open(versions[name], "dev").process.definition.name)

    await asyncio.gather(*map(start, versions))
    assert order == ["p0", "p4", "p1", "p2", "p3"]


class SilentNode:
    submissions = 0

    async def call(self, message):
        if message.HasField("trigger_submit"):
            self.submissions += 1
            await asyncio.Event().wait()
        return w.CallAnswer(done=True)


async def test_triggers_start_in_turn_keep_their_packages_and_report_only_changes(monkeypatch):
    limits = Limits(packages_cached_bytes_max=10_000)
    cache = ProcessCache(REGISTRY, limits)
    versions, parsed = deliver(cache, repository(10)), record_parses(monkeypatch)
    monkeypatch.setattr("molecule.worker.services.trigger_host._SUBMITTING_MAX", 3)
    node = SilentNode()
    host = TriggerHost(
        Services(node, HeldLease(), ClusterClock(), cache, StepExecutor(), limits, settle_ms=10)
    )
    async with asyncio.timeout(60), asyncio.TaskGroup() as group:
        for name, version in versions.items():
            host.start(w.RunTrigger(environment="dev", process=name, version=version), group)
        cache.put("large", b"x" * 20_000)
        counts = [0]
        while len(parsed) < len(versions):
            await asyncio.sleep(0)
            counts.append(len(parsed))
        assert max(after - before for before, after in pairwise(counts)) == 1
        assert [one.process for one in host.take_statuses()] == list(versions)
        assert host.take_statuses() == []
        assert node.submissions == 3
        host._running["dev", "p3"][0].report_lag(7)
        assert [(one.process, one.health.lag) for one in host.take_statuses()] == [("p3", 7)]
        for runner, _ in host._running.values():
            runner.health.expect_poll(at_ms=5)
        host._running["dev", "p9"][0].health.record_failure(OSError(), "refused", now_ms=6)
        reports = [[one.process for one in host.take_statuses()] for _ in range(3)]
        assert reports == [["p9", *list(versions)[:8]], ["p8"], []]
        for name in versions:
            host.stop(w.StopTrigger(environment="dev", process=name))
    with pytest.raises(NotFound):
        cache.received.package(versions["p0"])
