"""Request through the hub every operation that needs an entry of `site.allow`.

A newly relayed operation needs a request here, or `test_residency.py` fails.
"""

import re
from collections import defaultdict

from tests.cluster.hybrid import office
from tests.cluster.hybrid.markers import found_in
from tests.cluster.hybrid.office import ENVIRONMENT, READ, SIDE, SYNC, process
from tests.cluster.polling import wait_for


class Round:
    """One pass over the operations, under the site's present policy."""

    def __init__(self, relayed) -> None:
        self._relayed, self._site = relayed, relayed.site
        self.served: set[str] = set()
        """The operations that crossed the link and that the site's policy accepted."""
        self.found: dict[str, list[str]] = defaultdict(list)
        """For each marker, the requests during which it left the site."""
        self.unexpected: list[str] = []

    async def run(self) -> Round:
        self._supplies = await office.refill(self._site)
        for part in (self._work, self._data, self._copies, self._design, self._administer):
            await part()
        assert not self.unexpected, "\n".join(self.unexpected)
        return self

    async def send(self, line: str, *, fails: bool = False, **body) -> dict:
        """Return a successful response, or else {}. With `fails`, the site may return an error."""
        (method, path), tap = line.split(), self._relayed.tap
        response = await self._relayed.send(method, path, body if method[0] == "P" else None)
        traffic = tap.traffic()
        tap.clear()
        for suffix in found_in(traffic + response.content, office.SUFFIXES):
            self.found[suffix].append(line)
        if response.status_code == 403 and "molecule site policy set --" in response.text:
            return {}
        self.served |= {name.decode() for name in re.findall(rb'"operation":"(\w+)"', traffic)}
        if not response.is_success and not fails:
            self.unexpected.append(f"{line}: {response.text}")
        return response.json() if response.is_success else {}

    async def _until_finished(self, line: str) -> None:
        async def is_finished() -> bool | None:
            return (await self.send(line)).get("finished", True) or None

        await wait_for(is_finished, line, 60, lambda: None)

    async def _work(self) -> None:
        send, here = self.send, {"environment": ENVIRONMENT}
        await send("POST executions?wait=60s", process="nightly", input={}, **here)
        await send(f"POST triggers/{ENVIRONMENT}/nightly/fire")
        await send(f"POST triggers/{ENVIRONMENT}/watcher/rewind", to="beginning")
        approval = (await self._site.read("approvals", **here))["items"][0]
        execution = f"executions/{approval['execution']}"
        await send(f"GET approvals/{approval['id']}")
        await send(f"GET {execution}/timeline")
        await send(f"POST approvals/{approval['id']}/decision", choice="approve")
        await send(f"POST {execution}/signals/go")
        await send(f"POST executions/{self._supplies.parked_execution}/fail")
        await send("POST processes/ordered/settle-key", concurrency_key="plain", **here)
        await send("POST processes/review/log-level", level="debug", for_ms=600_000, **here)
        for action in ("freeze", "stop", "resume"):
            await send(f"POST processes/nightly/{action}", **here)
        await send(f"POST connections/{ENVIRONMENT}/desk/reset")
        await send("GET routes")
        await send(f"GET routes/{ENVIRONMENT}/desk")
        await send("POST alerts/test", reason="drill")
        await send(f"POST routes/{ENVIRONMENT}/desk/test")
        silence = await send("POST alerts/SiteOutboxStuck/silence", for_ms=60_000, reason="known")
        await send(f"DELETE alerts/silences/{silence.get('id', 'none')}")

    async def _data(self) -> None:
        send, table = self.send, f"tables/{ENVIRONMENT}/cases"
        for queue in (await send("GET queues"))["items"]:
            if queue["environment"] == ENVIRONMENT and queue["queue"].startswith("withheld-"):
                path = f"queues/{ENVIRONMENT}/{queue['queue']}"
                await send(f"GET {path}")
                for action in ("pause", "resume"):
                    await send(f"POST {path}/{action}")
                await send(f"GET queues?environment={ENVIRONMENT}")
                await send(f"POST {path}/purge")
        await send("GET tables")
        await send(f"GET {table}?limit=2")  # The cursor is a marked key.
        await send(f"GET {table}/plain")
        await send(f"PUT {table}/plain", value=1, fails=True, **{"if": "absent"})
        await send(f"DELETE {table}/plain")
        await send(f"PUT {table}/plain", value=1)

    async def _copies(self) -> None:
        send = self.send
        replica, sync = f"replications/{ENVIRONMENT}/replica", f"syncs/{ENVIRONMENT}/mirror"
        await send(f"GET {replica}")
        comparison = await send(f"POST {replica}/compare")
        await self._until_finished(f"GET {replica}/comparison?id={comparison.get('id', 'none')}")
        await send(f"POST {replica}/approve", table="beds", columns=[self._supplies.held_column])
        await send(f"POST {replica}/reload", table="beds")
        for path in (
            "syncs",
            sync,
            f"{sync}/records",
            f"{sync}/records?search=b",
            f"{sync}/history",
        ):
            await send(f"GET {path}")
        for action in ("plan", "compare", "fix", "start"):
            if run := await send(f"POST {sync}/{action}"):
                await self._until_finished(f"GET {sync}/run?execution={run['execution']}")
                await send(f"GET executions/{run['execution']}/timeline")
        await send(f"POST {sync}/approve", kinds=["delete"])
        await send(f"POST {sync}/prune")
        # The second answer leaves the record undecided again for the next round.
        for answer in ("ignore", "retry"):
            record = {"record": "people", "side": "source", "id": "2", "answer": answer}
            if run := await send(f"POST {sync}/resolve", **record):
                await self._until_finished(f"GET {sync}/run?execution={run['execution']}")
        selected = [{"record": "people", "side": "source", "id": "2"}]
        for action, body in (
            ("resolve-many", {"answer": "retry", "selected": selected}),
            ("plan-undo", {"since_ms": 0}),
            ("undo", {"execution": "none"}),
        ):
            if run := await send(f"POST {sync}/{action}", **body):
                await self._until_finished(f"GET {sync}/run?execution={run['execution']}")
        await self._site.quiet("mirror")

    async def _design(self) -> None:
        send = self.send

        async def draft(path: str, *steps: dict, trigger=None, **body) -> dict:
            files = process("sketch", *steps, **trigger or {}) if steps else {}
            if path.startswith("step"):
                body |= {"step": steps[-1]["id"], "documents": [{}]}
            body |= {"environment": ENVIRONMENT, "process": "sketch", "files": files}
            return await send(f"POST draft-runs/{path}", **body)

        for connection in ("db", "desk"):
            await send(f"POST connections/{ENVIRONMENT}/{connection}/test")
            await send(f"POST connections/{ENVIRONMENT}/{connection}/check", files={})
        await draft("step", {"id": "list", "type": "sql.describe", "connection": "db"})
        await draft("step", READ)
        quoting = "SELECT json_extract('{}', prefix || 'fault') FROM charts"
        await draft("step", READ | {"statement": quoting})
        call = {"id": "call", "type": "http.request", "connection": "desk", "method": "POST"}
        steps = READ, call | {"path": "/told/desk"}
        preview = await draft("step", *steps)
        confirmed = {"confirmation": "1.a.b", "answers": {}}
        await draft(
            "step/send", *steps, **{name: preview.get(name, confirmed[name]) for name in confirmed}
        )
        watch = {"type": "sql.watch", "connection": "db", "table": "charts", "key": "id"}
        await draft("trigger", READ, trigger=watch)
        await draft("sync-side", connection="db", settings=SIDE)
        plan = await draft("sync-plan", SYNC)
        while not plan.get("finished", True):
            plan = await draft("sync-plan", SYNC, plan=plan["plan"])
        await send("POST processes/nightly/dry-run", environment=ENVIRONMENT, input={})
        changed = process("nightly", READ, {"id": "cut", "type": "map", "to": {"id": "id"}})
        await send(
            "POST processes/nightly/replay", environment=ENVIRONMENT, files=changed, reads=True
        )

    async def _administer(self) -> None:
        send = self.send
        for part in ("log?limit=500", "diagnostics", "drain-plan"):
            await send(f"GET nodes/n1/{part}")
        unknown = {"executions": ["e" + "0" * 20], "plan": True}
        await send(f"POST environments/{ENVIRONMENT}/erase", fails=True, **unknown)
        await send("GET upgrade")
        await send("POST cluster/maintenance", mode="off")
        await send("POST nodes/n1/undrain")
        await send("POST upgrade/finalize")
        for line in ("POST cluster/backup", "GET cluster/backup", "GET cluster/backups"):
            await send(line)
        await send("POST cluster/transfer", to="n1")
        # The site has one node, so these can only fail.
        for path in ("nodes/n1/drain", "nodes/n9/restart", "cluster/leave/n9"):
            await send(f"POST {path}", fails=True)
