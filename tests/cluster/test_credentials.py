"""A credential reaches its target system and appears nowhere else."""

import base64
import contextlib
import itertools
import os
import secrets
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from molecule.cli.local.cluster_folder import HOST
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success

pytestmark = pytest.mark.asyncio(loop_scope="session")

ENVIRONMENT = "sealed"
PROCESS = """molecule: 2
process: shows
trigger: {type: manual}
steps:
  - {id: told, type: log, message: "for ${name}"}
  - {id: tell, type: http.request, connection: guarded, path: "/${name}", timeout: 20s}
"""
FILES = {
    "processes/shows.yaml": PROCESS,
    "connections/guarded.yaml": "connection: guarded\nconnector: http\nauth: {type: bearer}\n",
}
SETTINGS = """environment: sealed
connections:
  guarded: {{base_url: "{url}", credential: guarded-token}}
"""


@asynccontextmanager
async def guarded() -> AsyncIterator[tuple[str, list[str]]]:
    """A target's address and what it was shown; a refusal (`bad`) quotes that."""
    shown: list[str] = []

    async def answer(request: web.Request) -> web.Response:
        shown.append(request.headers.get("authorization", ""))
        if "bad" in request.path:
            return web.json_response({"you sent": dict(request.headers)}, status=400)
        return web.json_response({"welcome": True})

    app = web.Application()
    app.router.add_get("/{name}", answer)
    runner = web.AppRunner(app, shutdown_timeout=1)
    await runner.setup()
    try:
        await web.TCPSite(runner, HOST, 0).start()
        yield f"http://{HOST}:{runner.addresses[0][1]}", shown
    finally:
        await runner.cleanup()


def forms(value: str) -> Iterator[bytes]:
    """As it is, in hex, and in base64 wherever it begins; without the ends that others share."""
    raw = value.encode()
    yield raw
    yield raw.hex().encode()
    for before in range(3):
        yield base64.b64encode(bytes(before) + raw)[4:-4]


def holding(folder: Path, *needles: bytes) -> list[str]:
    """Every file below that has one of these; nodes that run take some away meanwhile."""
    found = []
    for parent, _, names in os.walk(folder):
        for path in (Path(parent, name) for name in names):
            with contextlib.suppress(FileNotFoundError):
                if path.is_file() and any(needle in path.read_bytes() for needle in needles):
                    found.append(str(path.relative_to(folder)))
    return sorted(found)


async def put(cluster: Cluster, value: str) -> str:
    path = f"/api/v1/credentials/{ENVIRONMENT}/guarded-token"
    return (
        await retry_until_success(lambda: cluster.put(path, {"value": value}, at=NODES[0]))
    ).text


async def ran(cluster: Cluster, name: str, *, at: str) -> dict[str, Any]:
    body = {"process": "shows", "environment": ENVIRONMENT, "input": {"name": name}}
    answer = await retry_until_success(
        lambda: cluster.post("/api/v1/executions", body, at=at, key=name)
    )
    return dict(await cluster.ended(answer.json()["execution"]))


async def told(cluster: Cluster, executions: list[str]) -> list[str]:
    """What every node answers about all of it."""
    paths = ["credentials", "connections", "cluster", "deadletters", "processes"]
    paths.append(f"environments/{ENVIRONMENT}/files")
    for name in executions:
        paths += [f"executions/{name}{part}" for part in ("", "/timeline", "/why")]
    answers = [await cluster.get(f"/api/v1/{path}", at=at) for at in NODES for path in paths]
    answers += [await cluster.get("/metrics", at=at) for at in NODES]
    assert [answer.url for answer in answers if not answer.is_success] == []
    return [answer.text for answer in answers]


async def test_a_credential_reaches_its_target_and_is_found_nowhere_else(cluster: Cluster) -> None:
    values = [f"canary-{secrets.token_hex(16)}" for _ in range(2)]
    good, newer, bad = (cluster.name(f"shown-{kind}") for kind in ("good", "newer", "bad"))
    async with guarded() as (url, shown):
        answers = [await put(cluster, values[0])]
        settings = {f"environments/{ENVIRONMENT}.yaml": SETTINGS.format(url=url)}
        await cluster.deployed(FILES | settings, ENVIRONMENT)
        first = await ran(cluster, good, at=NODES[1])
        answers.append(await put(cluster, values[1]))
        second = await ran(cluster, newer, at=NODES[2])
        refused = await ran(cluster, bad, at=NODES[0])
    assert [one["state"] for one in (first, second, refused)] == ["COMPLETED"] * 2 + ["FAILED"]
    # Who reads may read again, as when his node was silent for a moment.
    assert [one for one, _ in itertools.groupby(shown)] == [f"Bearer {one}" for one in values]

    names = [one["id"] for one in (first, second, refused)]
    answers += await told(cluster, names)
    assert "[credential guarded-token]" in "".join(answers), "the target's answer is in its error"
    needles = [form for value in values for form in forms(value)]
    assert not [text for text in answers if any(form in text.encode() for form in needles)]
    folder = cluster.local.files.folder
    assert holding(folder, bad.encode()), "what is kept can be searched"
    assert holding(folder, *needles) == []
