"""Run a hub with 50 clinics, of which two are real, and a third cluster that is no site yet.

One line of JSON describes them. A mock ledger records every payment with its address and key.
"""

import asyncio
import contextlib
import json
import shutil
from pathlib import Path

from aiohttp import web

from molecule.cli.local import cluster_folder, local_cluster
from tests.console import showcase

CLINICS = [f"clinic-{number:02}" for number in range(1, 51)]
_PROCESS = """\
molecule: 2
process: pay
trigger: {type: manual}
steps:
  - id: send
    type: http.request
    connection: ledger
    method: PUT
    path: /payments
    body: {currency: "${$environment.values.currency}"}
"""
_CONNECTION = "connection: ledger\nconnector: http\nauth: {type: bearer}\n"
_ENVIRONMENT = """\
environment: prod
values: {currency: EUR}
connections:
  ledger: {base_url: "%s/shared", credential: ledger-key}
"""


def _snapshots(hub):
    """Return the routes that copy the stopped hub's folder, and that put this copy back."""
    copy = hub.with_name("snapshot")

    async def restart(request):
        await local_cluster.down(hub)
        if request.match_info["action"] == "snapshot":
            shutil.copytree(hub, copy, ignore=_sockets)
        else:
            shutil.rmtree(hub)
            copy.rename(hub)
        await local_cluster.up(hub)
        return web.Response()

    return [web.post("/control/{action:snapshot|restore}", restart)]


def _sockets(folder, names):
    return [name for name in names if Path(folder, name).is_socket()]


def _ledger():
    payments = []

    async def pay(request):
        key = request.headers.get("Authorization", "").removeprefix("Bearer ")
        payments.append(
            {"address": request.match_info["address"], "key": key, **await request.json()}
        )
        return web.json_response({})

    async def list_payments(_request):
        return web.json_response(payments)

    async def greet(_request):
        return web.json_response({})

    application = web.Application()
    application.router.add_get("/control/payments", list_payments)
    application.router.add_put("/{address}/payments", pay)
    application.router.add_get("/{address}{slash:/?}", greet)
    return application


async def run(root):
    async with contextlib.AsyncExitStack() as stack:

        def start(name, **layout):
            return showcase.start(
                stack, root / name, nodes=1, timing_profile="relaxed", cluster=name, **layout
            )

        application = _ledger()
        application.add_routes(_snapshots(root / "hub"))
        ledger = await showcase.serve(stack, application)
        hub, first, second, _new = await asyncio.gather(
            start("hub", hub=True),
            *(
                start(name, settings={"security": {"trust_hub": True}})
                for name in ("first", "second", "new")
            ),
        )
        tokens = [
            (await hub.call("POST", "/sites", {"name": name, "labels": {"kind": "clinic"}}))[
                "token"
            ]
            for name in CLINICS
        ]
        for site, token, policy in ((first, tokens[0], "develop"), (second, tokens[1], "operate")):
            await site.call("POST", "/uplink/policy", {"policy": policy})
            await site.call("PUT", "/uplink", {"token": token})
        await first.call("PUT", "/environments/prod/outbound", {"hosts": ["127.0.0.1"]})
        files = {
            "processes/pay.yaml": _PROCESS,
            "connections/ledger.yaml": _CONNECTION,
            "environments/prod.yaml": _ENVIRONMENT % ledger,
        }
        await hub.call("POST", "/apply?environment=prod", {"files": files})
        await hub.call("PUT", "/credentials/prod/ledger-key", {"value": "shared-key"})
        await hub.call("PUT", "/environments/prod/sites", {"labels": {"kind": "clinic"}})
        description = {
            "context": str(root / "hub" / cluster_folder.CONTEXT_FILE),
            "newSiteContext": str(root / "new" / cluster_folder.CONTEXT_FILE),
            "systems": ledger,
        }
        print(json.dumps(description), flush=True)  # noqa: T201
        await asyncio.Event().wait()


if __name__ == "__main__":
    showcase.run_until_interrupted(run)
