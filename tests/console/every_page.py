"""Run a one-node cluster that has data for every page of the console. With `--hub`, it has sites.

When the cluster is ready, one line of JSON gives its URL and its admin token.
"""

import asyncio
import contextlib
import json
import secrets
import sys
from functools import partial

from aiohttp import web

from molecule.model.settings.named_policies import POLICIES
from tests.console import sample_data, sample_sites, showcase

_POLICY = {"allow": ["operate", "design"], "share": list(POLICIES["full"].share)}
_CHECK = """\
molecule: 2
process: check-order
owner: shop@example.com
steps:
  - {id: check, type: validate, schema: order}
  - {id: total, type: map, to: {number: number, total: total * 2}}
"""
_SCHEMA = """\
schema: order
fields:
  number: text
  total: decimal
"""
_WATCH = """\
molecule: 2
process: load-prices
owner: shop@example.com
trigger:
  type: file.watch
  connection: inbox
  pattern: "*.csv"
  stable_for: 100ms
  after: {completed: {move: done/}, failed: {move: failed/}}
steps: [{id: note, type: log, message: loaded}]
"""


async def _add_watched_files(call, inbox):
    """Have a trigger load one file, skip its copy, and refuse others."""
    inbox.mkdir()
    contents = [b"sku\nA1\n"] * 2 + [b"sku\n\xff%d\n" % number for number in range(3)]
    for number, content in enumerate(contents):
        (inbox / f"prices-{number}.csv").write_bytes(content)
    environment = {"environment": "imports", "triggers": {"load-prices": True}}
    environment["connections"] = {"inbox": {"root": str(inbox)}}
    files = {
        "processes/load-prices.yaml": _WATCH,
        "connections/inbox.yaml": "{connection: inbox, connector: file}",
        "environments/imports.yaml": json.dumps(environment),
    }
    await call("POST", "/apply?environment=imports", {"files": files})


async def _add_remaining_data(call, root):
    """Add what the showcase lacks, because its tests create such data themselves."""
    files = {"processes/check-order.yaml": _CHECK, "schemas/order.yaml": _SCHEMA}
    await call("POST", "/apply?environment=dev&process=check-order", {"files": files})
    await call("POST", "/drafts", {"environment": "dev", "process": "check-order", "files": files})
    execution = (await call("GET", "/executions?environment=dev", None))["items"][0]["id"]
    exchange = {"partner": "ACME", "direction": "sent", "types": "810", "state": "awaiting"}
    exchange |= {
        "messages": 1,
        "execution": execution,
        "control_number": "7",
        "at_ms": 1,
        "due_at_ms": 2,
    }
    await call("PUT", "/tables/dev/edi_exchanges/x12/ACME/sent/7", {"value": exchange})
    await call("PUT", "/cluster/backup/settings", {"to": str(root / "backups")})
    # No form that the test submits may reach anything but the test's own servers and files.
    allowed = {"hosts": ["127.0.0.1"], "file_roots": [str(root)]}
    await _add_watched_files(call, root / "inbox")
    for environment in ("dev", "staging", "prod", "imports"):
        await call("PUT", f"/environments/{environment}/outbound", allowed)
    await call("POST", "/tokens", {"name": "pipeline", "role": "deployer"})
    # An action on a detail page uses up its execution, and the lists need others.
    inputs = {
        "refund-order": lambda number: sample_data.order(number, total=900),
        "pay-invoice": lambda number: {"number": f"LOST-{number}", "amount": 1},
        "import-customers": lambda number: {"id": number, "company": "Shop", "email": "none"},
    }
    for process, input_of in inputs.items():
        submissions = [{"input": input_of(number)} for number in range(4)]
        body = {"process": process, "environment": "prod", "submissions": submissions}
        await call("POST", "/executions:batch", body)


async def _request_promotion(started, password):
    sign_in = {"user": "designer", "password": password, "cookie": False}
    token = (await started.call("POST", "/auth/login", sign_in))["token"]
    response = await started.client.post(
        f"{started.cluster.files.nodes[0].url}/api/v1/processes/fulfil-order/promote",
        json={"from_environment": "staging", "environment": "prod"},
        headers={"authorization": f"Bearer {token}"},
    )
    assert response.json()["code"] == "approval_required", response.text


async def run(root, *, is_hub):
    async with contextlib.AsyncExitStack() as stack:
        folder, password = root / "cluster", secrets.token_hex(12)
        started = await showcase.start(stack, folder, nodes=1, timing_profile="relaxed", hub=is_hub)
        application = web.Application()
        application.add_routes(started.routes())
        targets_url = await showcase.serve(stack, application)

        async def add_data():
            await sample_data.populate(
                started.call, folder=folder, targets_url=targets_url, password=password
            )
            await _add_remaining_data(started.call, root)
            await _request_promotion(started, password)

        async with asyncio.TaskGroup() as group:
            group.create_task(add_data())
            site = await showcase.start_site(stack, root / "site", **_POLICY) if is_hub else None
        if site is not None:
            await sample_sites.populate(started.call, site.call, targets_url=targets_url)
        files = started.cluster.files
        print(json.dumps({"url": files.nodes[0].url, "token": files.token}), flush=True)  # noqa: T201
        await asyncio.Event().wait()


if __name__ == "__main__":
    showcase.run_until_interrupted(partial(run, is_hub="--hub" in sys.argv))
