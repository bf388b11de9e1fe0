"""Run at a site one process for each computed field of a step."""

import json
import re

from tests.cluster.hybrid.harness import Member
from tests.cluster.polling import retry_until_success
from tests.components.marked_fields import MARKED_FIELDS

ENVIRONMENT = "fields"
FIELDS = {re.sub(r"[._]", "-", each.name): each for each in MARKED_FIELDS if each.runs_at_a_site}
"""The fields by process name."""


def _repository(site: Member) -> dict[str, str]:
    environment = {
        "environment": ENVIRONMENT,
        "record_documents": "on",
        "connections": {"http": {"base_url": site.recorder.url}, "file": {"root": str(site.inbox)}},
        "routes": {"desk": {"by": "webhook", "connection": "http", "path": "/told/desk"}},
    }
    files = {f"environments/{ENVIRONMENT}.yaml": json.dumps(environment)}
    for name in environment["connections"]:
        files[f"connections/{name}.yaml"] = f"connection: {name}\nconnector: {name}\n"
    files["processes/price.yaml"] = (
        "{molecule: 2, process: price, trigger: {type: called}, steps: [{id: end, type: return}]}"
    )
    for process, marked in FIELDS.items():
        spec, step = marked.component.spec, {"id": "marked", **marked.config()}
        if spec.connection:
            step["connection"] = marked.component.connector
        if spec.second:
            step["to_connection"] = spec.second
        steps = [step, {"id": "last", "type": "log", "message": "done"}]
        if step["type"] in ("cache.clear", "cache.find"):
            fill = {"id": "fill", "type": "cache.add", "cache": step["cache"]}
            steps.insert(0, fill | {"indexes": {step.get("index", "id"): "1"}})
        definition = {"molecule": 2, "process": process, "steps": steps}
        files[f"processes/{process}.yaml"] = json.dumps(definition)
        files |= {f"tables/{name}.csv": rows for name, rows in spec.example.tables.items()}
    return files


async def plant(site: Member) -> list[str]:
    """Run each process until it has ended or is waiting, and return the executions."""

    async def submit(process: str) -> str:
        documents = FIELDS[process].documents
        body = {"process": process, "environment": ENVIRONMENT, "documents": documents}
        response = await retry_until_success(
            lambda: site.post("/api/v1/executions", body, key=process)
        )
        return response.json()["execution"]

    await site.deployed(_repository(site), ENVIRONMENT)
    executions = [await submit(process) for process in FIELDS]
    for execution in executions:
        await site.becomes(
            execution, lambda now: now["state"] not in {"PENDING", "ASSIGNED"}, what="stops"
        )
    return executions
