"""Run workloads on a node of any release, through the REST API."""

import asyncio
import contextlib
import itertools
import json
import re
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from molecule.migrations import process_files
from tests.upgrade import releases
from tests.upgrade.results.targets import Servers, Targets
from tests.upgrade.results.workloads import Job, Outcome, Workload
from tests.upgrade.single_node import Api, running_node, wait_for

_START: Final = datetime(2026, 3, 2, 15, 1, tzinfo=UTC)
"""Each node's clock starts here, so that all nodes see one date and no daily schedule is due."""
_VARYING: Final = (
    r"2026-03-02T[\d:.%A]+",  # the node's time, also in a URL
    r"\*260302\*\d{4}|\*20260302\*\d{4}",  # the node's time in X12
    r"by-hand/\d+",  # the log position at which a schedule was fired
    r"idempotency-key: v\w{20}",  # the id of a volatile execution
    r'UEFSMR[^"]+',  # Parquet as base64; the written file is compared by its values
)
_UNFINISHED: Final = ("PENDING", "ASSIGNED", "WAITING")
_environments = (f"results{number}" for number in itertools.count(1000))


async def run_all(
    source: Path, folder: Path, servers: Servers, workloads: list[Workload]
) -> dict[str, Outcome]:
    """Start one node from `source`, and return the outcomes by the job's name."""
    node = running_node(
        source,
        folder,
        now_ms=int(_START.timestamp() * 1000),
        variables=servers.secrets,
        kill=True,
    )
    with contextlib.ExitStack() as stack:
        api = await asyncio.to_thread(stack.enter_context, node)
        outcomes: dict[str, Outcome] = {}
        for workload in workloads:
            outcomes |= await _run(api, servers, workload)
        return outcomes


async def run_across_upgrade(
    source: Path, folder: Path, servers: Servers, workload: Workload
) -> list[dict[str, Outcome]]:
    """Run a workload on a release, and upgrade that node to the current code.

    Returns the outcomes on the release, of the versions that it deployed, and of a new deployment.
    """
    start = partial(running_node, variables=servers.secrets)
    environment = next(_environments)
    targets = Targets(servers, workload, environment)
    async with targets.opened():
        with contextlib.ExitStack() as stack:
            api = await asyncio.to_thread(stack.enter_context, start(source, folder / "old"))
            error = await _apply(api, targets, workload, environment)
            assert not error, error
            released = await _run(api, servers, workload)
        (folder / "new").mkdir()
        (folder / "old" / "data").rename(folder / "new" / "data")
        with contextlib.ExitStack() as stack:
            node = start(releases.ROOT, folder / "new", kill=True)
            api = await asyncio.to_thread(stack.enter_context, node)
            api.finalize()
            deployed = await _run_jobs(api, targets, workload, environment)
            return [released, deployed, await _run(api, servers, workload)]


async def _run(api: Api, servers: Servers, workload: Workload) -> dict[str, Outcome]:
    environment = next(_environments)
    targets = Targets(servers, workload, environment)
    async with targets.opened():
        if error := await _apply(api, targets, workload, environment):
            return {job.name: {"state": "INVALID", "error": error} for job in workload.jobs}
        return await _run_jobs(api, targets, workload, environment)


async def _apply(api: Api, targets: Targets, workload: Workload, environment: str) -> str:
    """Deploy a workload, and return the error if it is refused."""
    settings = {
        "environment": environment,
        "connections": {name: targets.settings(name) for name in workload.connectors},
        "triggers": {job.process: "on" for job in workload.jobs if job.start != "submit"}
        | {job.starts: "on" for job in workload.jobs if job.starts},
        "values": workload.values,
    }
    body = {"files": workload.files | {f"environments/{environment}.yaml": json.dumps(settings)}}
    path = f"apply?environment={environment}"
    applied = await asyncio.to_thread(api.send, "POST", path, body)
    if "unknown warning code" in applied.text:  # The changelog's step is `process upgrade`.
        upgraded = {"files": process_files.migrate_all(body["files"])}
        applied = await asyncio.to_thread(api.send, "POST", path, upgraded)
    return "" if applied.is_success else applied.text


async def _run_jobs(
    api: Api, targets: Targets, workload: Workload, environment: str
) -> dict[str, Outcome]:
    outcomes, executions = {}, set()
    for job in workload.jobs:
        outcome = await asyncio.to_thread(_execute, api, environment, job, executions)
        text = json.dumps(outcome | await targets.arrivals(job.tables))
        for identifier in (*executions, environment):
            text = text.replace(identifier, "ID")
        for pattern in _VARYING:
            text = re.sub(pattern, "VARIES", text)
        outcomes[job.name] = json.loads(text)
    return outcomes


def _execute(api: Api, environment: str, job: Job, executions: set[str]) -> Outcome:
    """Run a job and all that it starts, and add their ids to `executions`."""
    key = f"{environment}/{job.name.partition(' ')[0]}"
    if job.start == "request":
        method, path = job.request
        response = api.send(method, f"/in/{environment}{path}", job.documents[0], key=key)
    elif job.start == "fire":
        response = api.send(
            "POST", f"triggers/{environment}/{job.process}/fire", {"reason": "test"}
        )
        assert response.is_success, response.text
        search = f"executions?environment={environment}&process={job.process}"
        wait_for(lambda: api.get(search)["items"], f"{job.name} to start")
    else:
        wait = "" if job.signals else "?wait=1s"
        body = {"process": job.process, "environment": environment, "documents": job.documents}
        response = api.send("POST", f"executions{wait}", body, key=key)
    if job.starts:
        search = f"executions?environment={environment}&process={job.starts}"
        wait_for(lambda: api.get(search)["items"], f"{job.starts} to start")
    for signal in job.signals:
        query = f"?correlation={signal['correlation']}" if "correlation" in signal else ""
        path = f"executions/{response.json()['execution']}/signals/{signal['name']}{query}"
        api.call("POST", path, signal.get("value", {}))
    try:
        page = wait_for(lambda: _finished_executions(api, environment), job.name)
    except AssertionError as error:
        (stuck,) = api.get(f"executions?environment={environment}&limit=1")["items"]
        error.add_note(api.send("GET", f"executions/{stuck['id']}/why").text)
        raise
    started = {each["id"]: each for each in page["items"] if each["id"] not in executions}
    executions.update(started)
    is_rejected = "problem" in response.headers.get("content-type", "")
    outcome: Outcome = {"state": "REJECTED" if is_rejected else "VOLATILE", "error": response.text}
    for execution in (key for key, each in started.items() if each["process"] == job.process):
        # Numbers keep their spelling, which a float would lose.
        result = api.send("GET", f"executions/{execution}/result").json(
            parse_float=lambda digits: {"number": digits}
        )
        outcome = {"state": started[execution]["state"], "error": result.get("error")}
        outcome["result"] = [each["value"] for each in result.get("documents") or ()]
    if job.start == "request":
        # The gateway's own responses hold messages and progress, and may gain fields.
        is_gateway = is_rejected or response.status_code == 202
        outcome["response"] = response.status_code, "" if is_gateway else response.text
    return outcome


def _finished_executions(api: Api, environment: str) -> Any:
    """Approve what is waiting, and return the latest executions once all have finished."""
    page = api.get(f"executions?environment={environment}&limit=5")
    states = {each["state"] for each in page["items"]}
    if "WAITING" in states:
        for approval in api.get("approvals")["items"]:
            api.call("POST", f"approvals/{approval['id']}/decision", {"choice": "approve"})
    return page if states.isdisjoint(_UNFINISHED) else None
