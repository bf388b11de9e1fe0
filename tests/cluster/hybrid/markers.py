"""Plant marker strings in every kind of data at a site, and search for them elsewhere."""

import base64
import json
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from tests.cluster.hybrid.harness import Member
from tests.cluster.polling import retry_until_success, wait_for

ENVIRONMENT = "ward"
PREFIX = "zq7marker"
"""Documents hold the prefix and processes append a suffix, so neither contains another marker."""

MARKERS = {
    "business_keys": {"track", "idempotency", "concurrency", "effect", "file", "queue", "signal"},
    "error_messages": {"error"},
    "logs": {"log", "reason"},
    "payloads": {"payload"},
}

_NOTE = '{id: note, type: log, message: "${prefix}log"}'
_RAISE = '{id: refuse, type: raise, code: NO_BED, message: "${prefix}error"%s}'
_STEPS = {
    "completes": [
        _NOTE,
        """{id: put, type: queue.put, queue: "${prefix}queue", key: 'prefix & "track"'}""",
        "{id: copy, type: queue.put, queue: admissions}",
    ],
    "fails": [_NOTE, _RAISE % ""],
    "rejects": [_RAISE % ", on_error: dead_letter"],
    "awaits": ["""{id: answer, type: await, signal: go, correlation: 'prefix & "signal"'}"""],
    "asks": ["{id: ask, type: approval, question: '${patient}?', show: {patient: patient}}"],
    "collects": ["""{id: gather, type: collect, by: 'prefix & "track"', max: 9, timeout: 1h}"""],
    "doubts": [
        """{id: book, type: http.request, connection: target, method: POST, path: /told/held,
        effect: once, effect_key: 'prefix & "effect"', timeout: 1s}"""
    ],
    "sends": [
        "{id: summarize, type: map, to: {admissions: '1'}}",
        "{id: send, type: site.send, site: hub, environment: central, process: counts}",
    ],
    "imports": ["{id: answer, type: await, signal: go}"],
}
_TRIGGERS = {
    "imports": """{type: file.watch, connection: inbox, pattern: "*.csv", format: csv,
    per: document, after: {completed: {move: done/}, failed: {move: failed/}}}"""
}
_PROCESS = """molecule: 2
process: %s
owner: tests@example.com
trigger: %s
options: {track: {patient: 'prefix & "track"'}, concurrency: {by: 'prefix & "concurrency"'}}
steps: [%s]
"""
HUB_FILES = {
    "environments/central.yaml": 'environment: central\ntriggers: {counts: "on"}\n',
    "processes/counts.yaml": """molecule: 2
process: counts
owner: tests@example.com
trigger: {type: site, from: ["*"]}
steps: [{id: note, type: log, message: "${admissions}"}]
""",
}
"""The receiver of the event that `sends` sends on purpose. Its value holds no marker."""


@dataclass
class Planted:
    """The executions at a site, by process. `blocked` waits for the key that `awaits` holds."""

    executions: dict[str, str]
    dead_letters: list[str]


def repository(sites: Mapping[str, Member]) -> dict[str, str]:
    """Return the files of the environment that the hub deploys to the sites."""

    def connections(site: Member) -> dict:
        return {"target": {"base_url": site.recorder.url}, "inbox": {"root": str(site.inbox)}}

    environment = {
        "environment": ENVIRONMENT,
        "record_documents": "on",
        "connections": connections(next(iter(sites.values()))),
        "sites": {name: {"connections": connections(site)} for name, site in sites.items()},
        "triggers": {"imports": "on"},
    }
    return {
        f"environments/{ENVIRONMENT}.yaml": json.dumps(environment),
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
    } | {
        f"processes/{name}.yaml": _PROCESS
        % (name, _TRIGGERS.get(name, "{type: manual}"), ", ".join(steps))
        for name, steps in _STEPS.items()
    }


async def plant(site: Member) -> Planted:
    """Run each deployed process at the site, and wait until each has ended or is waiting."""

    async def submit(process: str) -> str:
        key = site.name(f"{PREFIX}idempotency")
        body = {"process": process, "input": {"patient": f"{PREFIX}payload", "prefix": PREFIX}}
        response = await retry_until_success(lambda: site.post("/api/v1/executions", body, key=key))
        return response.json()["execution"]

    async def imported() -> str | None:
        items = (await site.read("executions", process="imports"))["items"]
        return items[0]["id"] if items else None

    (site.inbox / f"{PREFIX}file.csv").write_text(f"patient,prefix\n{PREFIX}payload,{PREFIX}\n")
    with site.recorder.hold("held"):
        executions = {name: await submit(name) for name in _STEPS if name != "imports"}
        executions["second_rejection"] = await submit("rejects")
        executions["imports"] = await wait_for(imported, "the file's execution", 60, lambda: None)
        for name, execution in executions.items():
            busy = {"PENDING", "ASSIGNED", "WAITING" if name == "doubts" else ""}
            await site.becomes(
                execution, lambda now, busy=busy: now["state"] not in busy, what="stops"
            )
    executions["blocked"] = await submit("awaits")
    executions["cancelled"] = await submit("awaits")
    for path in (
        f"executions/{executions['cancelled']}/cancel",
        "processes/awaits/pause",
        f"triggers/{ENVIRONMENT}/imports/pause",
        f"connections/{ENVIRONMENT}/target/pause",
    ):
        (await site.post(f"/api/v1/{path}", {"reason": f"{PREFIX}reason"})).raise_for_status()
    dead_letters = await site.read("deadletters", process="rejects", fresh="true")
    return Planted(executions, [item["id"] for item in dead_letters["items"]])


def found_in(content: bytes, suffixes: Collection[str] = ()) -> set[str]:
    """Return the suffixes of the markers in `content`, as plain text, hex or base64."""
    return {
        suffix
        for suffix in suffixes or set().union(*MARKERS.values())
        if any(form in content for form in _encodings(f"{PREFIX}{suffix}".encode()))
    }


def _encodings(marker: bytes) -> list[bytes]:
    forms = [marker, marker.hex().encode(), marker.hex().upper().encode()]
    for offset in range(3):
        # Base64 encodes groups of three bytes, and the marker may start anywhere in a group.
        whole_groups = marker[offset:][: (len(marker) - offset) // 3 * 3]
        forms += [base64.b64encode(whole_groups), base64.urlsafe_b64encode(whole_groups)]
    return forms
