"""Measure the import of a large OpenAPI description, and the cost of an imported operation."""

import asyncio
import json
import sys
import time
from pathlib import Path
from statistics import median, quantiles
from typing import Any, Final

from aiohttp import web

from molecule.cli.local.cluster_folder import HOST
from molecule.component.http.paging import perform_all
from molecule.definition.imported.components import ImportedConnectors
from molecule.sdk.testing import builders
from tests.bench import machine
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale

IMPORT: Final = Goal("applications", "import of a 10 MB OpenAPI description", "s", 10)
OVERHEAD: Final = Goal("applications", "CPU added by an imported operation", "%", 10)

_DESCRIPTION_BYTES: Final = 10_000_000
_CALLS_PER_SAMPLE: Final = 20
_STEPS: Final = {
    "imported": "{type: shop.get_item0, connection: shop, item: '${item}', view: '${view}'}",
    "plain": (
        "{type: http.request, connection: shop, path: '/items0/${item}', query: {view: '${view}'}}"
    ),
}
_INPUT: Final = {"item": "A-17", "view": "full"}


async def note_import_time(folder: Path, figures: Figures) -> Path:
    """Time the whole command, and return the connector file that it wrote."""
    description = _description()
    (folder / "shop.json").write_text(json.dumps(description), encoding="utf-8")
    started = time.perf_counter()
    command = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", "connector", "import", "shop.json", "--name", "shop"),
        cwd=folder,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    output, _ = await command.communicate()
    if command.returncode:
        raise Disturbed(f"the import failed: {output.decode()}")
    figures.note(
        IMPORT,
        time.perf_counter() - started,
        operations=sum(map(len, description["paths"].values())),
        load_average=machine.load_average(),
    )
    return folder / "connectors" / "shop.yaml"


async def note_overhead(connector_file: Path, figures: Figures, scale: Scale) -> None:
    """Compare the CPU time of the same request through both steps, in alternating pairs.

    The target runs on another thread, so its CPU time does not dilute the difference.
    """
    imported = ImportedConnectors(builders.installed_components())
    imported.add("shop", connector_file.name, connector_file.read_bytes())
    operations = {
        name: builders.make_step(text, imported.registry()).component
        for name, text in _STEPS.items()
    }
    app = web.Application()
    app.router.add_get("/items0/{item}", _echo)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    try:
        await web.TCPSite(runner, HOST, 0).start()
        url = f"http://{HOST}:{runner.addresses[0][1]}"
        pairs = await asyncio.to_thread(
            asyncio.run, _measure_pairs(operations, url, 60 if scale.is_quick else 200)
        )
    finally:
        await runner.cleanup()
    added = [100 * (pair["imported"] / pair["plain"] - 1) for pair in pairs]
    figures.note(
        OVERHEAD,
        median(added),
        quartiles=[round(percent, 1) for percent in quantiles(added)],
        plain_us=round(median(pair["plain"] for pair in pairs) * 1e6 / _CALLS_PER_SAMPLE),
    )


async def _echo(request: web.Request) -> web.Response:
    return web.json_response({**request.match_info, **request.query})


async def _measure_pairs(
    operations: dict[str, Any], url: str, count: int
) -> list[dict[str, float]]:
    client = builders.make_client("http", f'{{base_url: "{url}"}}')
    await client.open()
    try:
        pairs = [
            {
                name: await _cpu_seconds(operations[name], client)
                for name in sorted(operations, reverse=bool(pair % 2))
            }
            for pair in range(count + 1)
        ]
    finally:
        await client.close()
    return pairs[1:]  # The first pair opens the connection and warms the caches.


async def _cpu_seconds(operation: Any, client: Any) -> float:
    document, context = builders.make_document(_INPUT), builders.make_context()
    started = time.thread_time()
    for _ in range(_CALLS_PER_SAMPLE):
        request = operation.prepare(document, context)
        reply = await perform_all(operation, client, request, builders.make_call(), asyncio.sleep)
        if list(reply.values) != [_INPUT]:
            raise Disturbed(f"the target did not echo the request: {reply.values}")
    return time.thread_time() - started


def _description() -> dict[str, Any]:
    """Generate resources with three operations and one schema each, until the size is reached."""
    paths: dict[str, Any] = {}
    schemas: dict[str, Any] = {}
    size = 0
    while size < _DESCRIPTION_BYTES:
        number = len(paths)
        path, schema = _path(number), _schema(number)
        paths[f"/items{number}/{{item}}"], schemas[f"Item{number}"] = path, schema
        size += len(json.dumps([path, schema]))
    return {
        "openapi": "3.0.3",
        "info": {"title": "Shop", "version": "1"},
        "servers": [{"url": "https://shop.example.com"}],
        "paths": paths,
        "components": {"schemas": schemas},
    }


def _path(number: int) -> dict[str, Any]:
    content = {"application/json": {"schema": {"$ref": f"#/components/schemas/Item{number}"}}}
    parameters = [
        {"name": "item", "in": "path", "required": True, "schema": {"type": "string"}},
        {"name": "view", "in": "query", "schema": {"type": "string"}},
    ]
    path: dict[str, Any] = {
        method: {
            "operationId": f"{method}_item{number}",
            "summary": f"Apply {method.upper()} to an item of kind {number}.",
            "parameters": parameters,
            "responses": {"200": {"description": "The item.", "content": content}},
        }
        for method in ("get", "put", "delete")
    }
    path["put"]["requestBody"] = {"required": True, "content": content}
    return path


def _schema(number: int) -> dict[str, Any]:
    properties: dict[str, Any] = {
        f"field{index}": {
            "type": ("string", "integer", "boolean")[index % 3],
            "description": f"Attribute {index} of an item of kind {number}, as the shop stores it.",
        }
        for index in range(30)
    }
    properties["parent"] = {"$ref": f"#/components/schemas/Item{number // 2}"}
    return {"type": "object", "required": ["field0"], "properties": properties}
