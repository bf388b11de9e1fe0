"""The continuous load of a hybrid run: events, relayed requests, local work and deployments."""

import asyncio
import contextlib
import functools
import itertools
import json
import random
import time
from collections.abc import Callable, Coroutine, Iterator, Mapping
from typing import Any, Final

import httpx2

from chaos.checks.hybrid import Accepted, AgeSample, Evidence, effect_step, local_stream
from chaos.workloads.base import IN_LANES, once_step, process_header
from molecule.model.hybrid.link_call_types import HUB
from tests.cluster.hybrid.harness import Hybrid

ENVIRONMENT: Final = "chaos"
_LANES: Final = 2
_PAUSE_S: Final = (0.2, 0.8)
_DEPLOYMENT_PAUSE_S: Final = (4.0, 10.0)
_SAMPLE_PAUSE_S: Final = (0.5, 1.0)
_RETRY_PAUSE_S: Final = 0.2
_ACCEPTED_WITHIN_S: Final = 120.0


class RunFailure(Exception):
    """A cluster gave a wrong response, or did not recover in time."""


def now_ms() -> int:
    """Return the time on the machine's real wall clock."""
    return time.time_ns() // 1_000_000


def _repository(target_url: str, deployment: int) -> dict[str, str]:
    effect = once_step(effect_step(deployment), timeout_s=3)
    send = '  - {id: send, type: site.send, site: "${to}", process: receive, key: lane}\n'
    listener = "{type: http.listen, path: /book, via_hub: true, reply: result, dedup: none}"
    processes = {
        "send": (process_header("send", options=IN_LANES), send),
        "receive": (process_header("receive", trigger='{type: site, from: ["*", hub]}'), effect),
        "book": (process_header("book", trigger=listener), effect),
        "local": (process_header("local"), effect),
    }
    settings = {
        "environment": ENVIRONMENT,
        "connections": {"target": {"base_url": target_url}},
        "triggers": {"receive": "on", "book": "on"},
    }
    return {
        **{f"processes/{name}.yaml": "steps:\n".join(parts) for name, parts in processes.items()},
        "connections/target.yaml": "connection: target\nconnector: http\n",
        f"environments/{ENVIRONMENT}.yaml": json.dumps(settings),
    }


class Load:
    """Clients that repeat each request with its idempotency key until it is accepted."""

    def __init__(
        self,
        hybrid: Hybrid,
        evidence: Evidence,
        *,
        target_url: str,
        skews_ms: Mapping[str, int],
        seed: int,
    ) -> None:
        self._members = {HUB: hybrid.hub, **hybrid.sites}
        self._sites = tuple(hybrid.sites)
        self._evidence, self._target_url, self._skews_ms = evidence, target_url, skews_ms
        self._rng = random.Random(seed)
        self._numbers = itertools.count(1)
        self._idle_site = ""
        self._deploying = asyncio.Lock()
        self.stopping = asyncio.Event()

    def clients(self) -> Iterator[Coroutine[Any, Any, None]]:
        """Yield the loop of each client. The loops end after `stopping` is set."""
        for sender, receiver in itertools.permutations(self._members, 2):
            yield self._send_events(sender, receiver)
        for site in self._sites:
            yield self._call_listener(site)
            yield self._work_locally(site)
            yield self._repeat(_SAMPLE_PAUSE_S, functools.partial(self._sample_ages, site))
        yield self._repeat(_DEPLOYMENT_PAUSE_S, self.deploy, over=self._sites)

    @contextlib.contextmanager
    def idle(self, site: str) -> Iterator[None]:
        """Pause the clients that use the link of a site."""
        self._idle_site = site
        try:
            yield
        finally:
            self._idle_site = ""

    async def request(self, cluster: str, method: str, path: str, **options: Any) -> Any:
        """Repeat a request on random nodes until it succeeds, and return its JSON body."""
        member, last = self._members[cluster], ""
        deadline_s = time.monotonic() + _ACCEPTED_WITHIN_S
        while time.monotonic() < deadline_s:
            node = self._rng.choice(member.local.files.nodes).id
            try:
                response = await member.request(method, path, at=node, **options)
            except httpx2.TransportError as error:
                last = repr(error)
            else:
                body, last = response.json(), response.text
                if response.is_success:
                    return body
                if not body.get("retryable") and body.get("code") != "outcome_unknown":
                    break
            await asyncio.sleep(_RETRY_PAUSE_S)
        raise RunFailure(f"{method} {path} failed at {cluster}: {last}")

    async def attach(self) -> None:
        """Attach the environment to the hub and to all sites."""
        path = f"/api/v1/environments/{ENVIRONMENT}/sites"
        await self.request(HUB, "PUT", path, json={"sites": list(self._members)})

    async def deploy(self) -> None:
        """Deploy new versions at the hub, after any deployment in progress.

        The checker expects the highest number to be active, but concurrent deployments may commit
        in either order. Their log indexes do not reveal it, because they can share an entry.
        """
        async with self._deploying:
            self._evidence.deployments += 1
            body = {"files": _repository(self._target_url, self._evidence.deployments)}
            query = {"environment": ENVIRONMENT}
            await self.request(HUB, "POST", "/api/v1/apply", json=body, params=query)

    async def submit_local(self, cluster: str) -> str:
        """Submit work that needs no link, and return its name."""
        return await self._submit(cluster, local_stream(cluster), "local")

    async def _work_locally(self, site: str) -> None:
        self._evidence.streams.append(local_stream(site))
        await self._repeat(_PAUSE_S, lambda: self.submit_local(site))

    async def _send_events(self, sender: str, receiver: str) -> None:
        stream = f"event-{sender}-{receiver}"
        self._evidence.streams.append(stream)

        async def send() -> None:
            lane = f"{stream}-key{self._rng.randrange(_LANES)}"
            await self._submit(sender, stream, "send", to=receiver, lane=lane)

        await self._repeat(_PAUSE_S, send, over=(sender, receiver))

    async def _call_listener(self, site: str) -> None:
        stream, path = f"request-{site}", f"/sites/{site}/in/{ENVIRONMENT}/book"
        self._evidence.streams.append(stream)

        async def call() -> None:
            name, sent_at_ms = f"{stream}-{next(self._numbers)}", now_ms()
            options = {"json": {"name": name}, "headers": {"idempotency-key": name}}
            await self.request(HUB, "POST", path, **options)
            self._evidence.accepted.append(Accepted(name, stream, sent_at_ms))
            # A caller that missed the response repeats the request, perhaps during the next fault.
            await asyncio.sleep(self._rng.uniform(*_PAUSE_S))
            await self.request(HUB, "POST", path, **options)

        await self._repeat(_PAUSE_S, call, over=(site,))

    async def _submit(self, cluster: str, stream: str, process: str, **fields: str) -> str:
        name, sent_at_ms = f"{stream}-{next(self._numbers)}", now_ms()
        body = {"process": process, "environment": ENVIRONMENT, "input": {"name": name, **fields}}
        headers = {"idempotency-key": name}
        await self.request(cluster, "POST", "/api/v1/executions", json=body, headers=headers)
        self._evidence.accepted.append(Accepted(name, stream, sent_at_ms, fields.get("lane", "")))
        return name

    async def _sample_ages(self, site: str) -> None:
        asked_at_ms = now_ms()
        shown = await self.request(HUB, "GET", f"/api/v1/sites/{site}")
        if shown["report_age_ms"] is None:
            return
        executions = tuple(
            (row["changed_at_ms"] - self._skews_ms[site], row["changed_ago_ms"])
            for row in shown["executions"]
        )
        others = (
            *(row["age_ms"] for row in shown["deployments"] if row["age_ms"] is not None),
            *(row["oldest_age_ms"] for row in shown["outboxes"]),
        )
        self._evidence.ages.append(
            AgeSample(site, asked_at_ms, now_ms(), shown["report_age_ms"], executions, others)
        )

    async def _repeat(
        self,
        pause_s: tuple[float, float],
        action: Callable[[], Coroutine[Any, Any, object]],
        *,
        over: tuple[str, ...] = (),
    ) -> None:
        """Repeat an action until the load stops. `over` names the clusters whose links it uses."""
        while not self.stopping.is_set():
            if self._idle_site not in over:
                try:
                    await action()
                except RunFailure as failure:
                    self._evidence.errors.append(str(failure))
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(self.stopping.wait(), self._rng.uniform(*pause_s))
