"""Records are traced through the processes, queues and redrives of a real cluster."""

from molecule.cli.client.polling import PollTimeout, poll_until
from tests.cluster.cluster import Cluster

TRACKED = "options: {track: {parcel: code}}\n"
KEEP = "{id: keep, type: table.put, table: parcels, key: code}"
CHECK = "{id: check, type: raise, code: HEAVY, message: heavy, when: heavy, on_error: dead_letter}"
PAIR = "{id: two, type: collect, by: way, max: 2, timeout: 1h}"
AFTER = "{completed: {move: done/}, failed: {move: failed/}}"
PROCESSES = {
    "sort-parcels": f"""{TRACKED}steps:
  - {{id: each, type: split, path: parcels}}
  - {{id: some, type: filter, if: way != "none"}}
  - {{id: put, type: queue.put, queue: parcels, when: way = "queue"}}
  - {{id: park, type: queue.put, queue: unread, when: way = "park"}}
  - {{id: start, type: dispatch, process: weigh-parcel, when: way = "dispatch"}}
  - {{id: pair, type: dispatch, process: pair-parcels, when: way = "pair"}}
""",
    "take-parcel": f"""trigger: {{type: queue, queue: parcels}}
steps: [{{id: some, type: filter, if: code != "queue-empty"}}, {CHECK}, {KEEP}]
""",
    "watch-parcels": f"""{TRACKED}steps: [{KEEP}]
trigger: {{type: file.watch, connection: inbox, pattern: "*.csv", after: {AFTER}}}
""",
    "weigh-parcel": f"{TRACKED}steps: [{CHECK}, {KEEP}]",
    "pair-parcels": f"{TRACKED}steps: [{PAIR}, {CHECK}, {KEEP}]",
    "hold-parcels": f"""{TRACKED}steps:
  - {{id: each, type: split, path: parcels}}
  - {{id: hold, type: raise, code: HELD, message: held, when: way != "free"}}
  - {{id: keep, type: table.put, table: parcels, key: code, when: way != "idle"}}
""",
    "spread-parcels": f"""{TRACKED}steps:
  - {{id: each, type: split, path: parcels}}
  - {{id: all, type: foreach, spread: true, concurrency: 2, steps: [{CHECK}, {KEEP}]}}
""",
}


async def test_every_way_of_a_record_ends_in_its_outcome(cluster: Cluster, tmp_path) -> None:
    files = {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\n{text}"
        for name, text in PROCESSES.items()
    }
    files["environments/parcels.yaml"] = (
        "environment: parcels\ntriggers: {take-parcel: on, watch-parcels: on}\n"
        f"connections: {{inbox: {{root: {tmp_path}}}}}"
    )
    files["connections/inbox.yaml"] = "connection: inbox\nconnector: file"
    (tmp_path / "parcels.csv").write_text("code,way,size\nwhole,road,1\nshort,road\nlast,rail,2\n")
    await cluster.deployed(files, "parcels")

    async def submit(process, *codes, state="COMPLETED"):
        parcels = [
            {"code": one, "way": one.split("-")[0], "heavy": "heavy" in one} for one in codes
        ]
        body = {"process": process, "environment": "parcels", "input": {"parcels": parcels}}
        answer = await cluster.post("/api/v1/executions", body, key=cluster.name("parcels"))
        assert (await cluster.ended(answer.json()["execution"]))["state"] == state
        return answer.json()["execution"]

    async def becomes(code, outcome, *kinds):
        journeys = []

        async def has_outcome():
            journeys[:] = (await cluster.read("records", **{"track.parcel": code}))["items"]
            seen = [(one["outcome"], *(step["kind"] for step in one["events"])) for one in journeys]
            return seen == [(outcome, *kinds)] or None

        try:
            await poll_until(has_outcome, what=f"{code} to be {outcome}", within_s=20)
        except PollTimeout as error:
            raise AssertionError(f"{code}: {journeys}") from error
        return journeys[0]["events"][-1] if kinds else None

    await submit("sort-parcels", "none", "park", "queue", "queue-heavy", "dispatch-heavy", "pair-1")
    await becomes("none", "filtered", "filtered")
    await becomes("park", "waiting", "forwarded")
    await becomes("queue", "delivered", "forwarded", "completed")
    await becomes("queue-heavy", "rejected", "forwarded", "completed")
    await becomes("pair-1", "waiting", "forwarded", "forwarded")
    await submit("sort-parcels", "pair-heavy", "queue-empty")
    await becomes("queue-empty", "filtered", "forwarded", "completed")
    await becomes("pair-1", "delivered", "forwarded", "forwarded", "delivered")
    await becomes("pair-heavy", "rejected", "forwarded", "forwarded", "rejected")

    (letter,) = (await becomes("dispatch-heavy", "rejected", "forwarded", "rejected"))[
        "dead_letters"
    ]
    await cluster.post(f"/api/v1/deadletters/{letter['id']}/redrive", {"from": "keep"})
    await becomes("dispatch-heavy", "delivered", "forwarded", "rejected", "redriven", "delivered")

    await submit("spread-parcels", "part", "part-heavy")
    await becomes("part", "delivered", "delivered")
    (letter,) = (await becomes("part-heavy", "rejected", "rejected"))["dead_letters"]
    await cluster.post(f"/api/v1/deadletters/{letter['id']}/discard", {"reason": "too heavy"})
    (letter,) = (await becomes("part-heavy", "rejected", "rejected"))["dead_letters"]
    assert letter["state"] == "discarded"

    failed = {
        code: await submit("hold-parcels", code, state="FAILED")
        for code in ("retry", "resume", "idle")
    }
    await becomes("retry", "failed", "failed")
    path = "processes/hold-parcels.yaml"
    await cluster.deployed(files | {path: files[path].replace('!= "free"', '= "held"')}, "parcels")
    version = (await cluster.show(await submit("hold-parcels", "free")))["version"]
    for code, execution in failed.items():
        path = f"/api/v1/executions/{execution}/{'retry' if code == 'retry' else 'resume'}"
        answer = await cluster.post(path, {"version": version}, key=cluster.name(code))
        assert answer.is_success, answer.text
    await becomes("retry", "delivered", "delivered")
    await becomes("resume", "delivered", "delivered")
    await becomes("idle", "unwritten")

    await becomes("whole", "delivered", "delivered")
    (letter,) = (await becomes("short", "rejected", "rejected"))["dead_letters"]
    assert "parcels.csv" in letter["error"]
    repair = {"document": {"code": "short"}}
    answer = await cluster.post(f"/api/v1/deadletters/{letter['id']}/redrive", repair)
    assert answer.is_success, answer.text
    await becomes("short", "delivered", "rejected", "delivered")
