"""Extract a source tree's public surface and compare it with that of a release.

A surface is `{category: {item: [details]}}`, for example
`{"command": {"molecule up": ["--folder", "--nodes"]}}`. It has no descriptions or help text.
"""

import json
from pathlib import Path
from typing import Any, Final

from tests.upgrade import releases
from tests.upgrade.single_node import Api, running_node

Surface = dict[str, dict[str, list[str]]]

SAMPLE: Final = releases.DIRECTORY / "sample"
"""A process repository that uses the YAML fields for which there is no JSON Schema."""


def extract(source: Path, scratch: Path, *, include_imports: bool) -> Surface:
    """Return the surface of a source tree.

    A release offers only the names that a public module defines or lists in `__all__`. A later
    version may keep such a name by importing it, so the check sets `include_imports`.
    """
    with running_node(source, scratch / "node") as api:
        openapi = api.get("/api/openapi.json")
        tools = _mcp_tools(api) if (source / "molecule/api/mcp").is_dir() else []
    request = {
        "openapi": openapi,
        "mcp_tools": tools,
        "sample": str(SAMPLE),
        "include_imports": include_imports,
    }
    output = releases.run(source, "extract_surface.py", stdin=json.dumps(request))
    surface: Surface = json.loads(output)
    return surface


def _mcp_tools(api: Api) -> list[dict[str, Any]]:
    """Return the built-in tools, and that of a process with an `mcp` trigger."""
    trigger = {"type": "mcp", "description": "Do nothing.", "schema": {"type": "object"}}
    api.apply("test", {"tool": [{"id": "end", "type": "stop"}]}, triggers={"tool": trigger})
    listed = api.call("POST", "/mcp", {"jsonrpc": "2.0", "id": 1, "method": "tools/list"})
    return listed["result"]["tools"]


def missing(released: Surface, current: Surface) -> list[str]:
    """Name everything that the release offered and the current version lacks."""
    lost = []
    for category, items in released.items():
        for item, details in items.items():
            kept = current.get(category, {}).get(item)
            if kept is None:
                lost.append(f"{category}: {item}")
            else:
                kept = {*kept, *_objects_with_a_named_schema(kept, current)}
                lost += [f"{category}: {item}: {name}" for name in details if name not in kept]
    return lost


def _objects_with_a_named_schema(details: list[str], current: Surface) -> list[str]:
    """Return `FIELD <object>` for each field that refers to the schema of an object."""
    references = (detail.partition(" -> ") for detail in details)
    schemas = current.get("API schema", {})
    return [
        f"{field} <object>" for field, _, name in references if "<object>" in schemas.get(name, ())
    ]


def to_json(surface: Surface) -> str:
    """Format a surface with one item per line, so that it can be searched with grep."""
    sections = []
    for category, items in surface.items():
        lines = [f"    {json.dumps(item)}: {json.dumps(items[item])}" for item in sorted(items)]
        sections.append(f"  {json.dumps(category)}: {{\n" + ",\n".join(lines) + "\n  }")
    return "{\n" + ",\n".join(sections) + "\n}\n"
