"""Each entry of `site.share` alone shares its own kind of data, whatever a process does.

The reads are derived from the declared operations, so a newly relayed one is searched too.
"""

import itertools
import json
from collections import defaultdict
from collections.abc import Iterator
from typing import get_args

import pytest
import pytest_asyncio

from molecule.model.operations.catalog import relayed_operations
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.settings.hybrid_settings import Allowed, Shared
from tests.cluster.hybrid.harness import Hybrid, Member, Spec
from tests.cluster.hybrid.markers import PREFIX, found_in
from tests.cluster.hybrid.office import process
from tests.cluster.hybrid.opt_ins import sources
from tests.cluster.hybrid.opt_ins.sources import ENVIRONMENT, MARKERS, SUFFIXES

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

READS = [one for one in relayed_operations().values() if isinstance(one, ReadOperation)]
_LISTS = {
    "execution": ("executions", "id"),
    "dead_letter": ("deadletters", "id"),
    "bulk": ("bulk-actions", "id"),
    "name": ("alerts", "id"),
    "node": ("nodes", "id"),
    "connection": ("connections", "connection"),
}
"""The list and the field that give the values of a path parameter."""
_COVERED_BY_THE_RESIDENCY_TESTS = {"approval", "postmortem", "route", "table", "key"}
QUOTED_UNCHANGED = {
    # A message is shared as it is, and those of a database name its tables and columns.
    "error_messages": {"error", "text", "last_error"},
    # A document includes its field names and its properties, and a request includes its target.
    "payloads": {
        "documents",
        "document",
        "input_types",
        "trigger",
        "trigger_types",
        "request",
        "target",
        "list",
        "describe",
        "read",
    },
}
"""The fields whose whole content belongs to an opt-in, as docs/hybrid/residency.md says."""


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def lab(tmp_path_factory):
    async with Hybrid(tmp_path_factory.mktemp("opt-ins"), {"lab": Spec()}) as hybrid:
        await sources.plant(hybrid.hub, hybrid.sites["lab"])
        yield hybrid


async def _reads(site: Member) -> list[str]:
    values = {"environment": [ENVIRONMENT], "process": sources.PROCESSES, "queue": ["work"]}
    for name, (path, field) in _LISTS.items():
        values[name] = [one[field] for one in (await site.read(path))["items"]]
    values |= dict.fromkeys(_COVERED_BY_THE_RESIDENCY_TESTS, ())
    paths = [f"/records?track.patient={PREFIX}track"]
    for route in (route for operation in READS for route in operation.routes):
        names = [part[1:-1] for part in route.template.split("/") if part.startswith("{")]
        paths += (
            route.template.format_map(dict(zip(names, chosen, strict=True)))
            for chosen in itertools.product(*(values[name] for name in names))
        )
    return paths


def _actions() -> Iterator[tuple[str, dict]]:
    """Yield the requests that read a source or list records, and that use nothing up."""
    draft = {"environment": ENVIRONMENT, "process": "sketch"}
    columns = sources.DESCRIBE | {"table": "beds"}
    for step in (sources.QUERY, sources.DESCRIBE, columns, sources.LIST_FILES):
        files = process("sketch", step)
        yield "/draft-runs/step", draft | {"files": files, "step": step["id"], "documents": [{}]}
    for trigger in (sources.WATCH_TABLE, sources.WATCH_FILES | {"pattern": "*.tsv"}):
        yield "/draft-runs/trigger", draft | {"files": process("sketch", sources.QUERY, **trigger)}
    for action in ("retry", "redrive", "cancel"):
        selection = {"action": action, "filter": {"environment": ENVIRONMENT}}
        yield "/bulk-actions", selection | {"plan": True}
    person = {"key_name": "patient", "key_value": f"{PREFIX}track", "plan": True}
    yield f"/environments/{ENVIRONMENT}/erase", person


def _strings(value: object, path: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], str]]:
    if isinstance(value, dict):
        for name, each in value.items():
            yield path, name
            yield from _strings(each, (*path, name))
    elif isinstance(value, list):
        for each in value:
            yield from _strings(each, path)
    else:
        yield path, str(value)


async def _markers_at_the_hub(lab: Hybrid, *share: str) -> dict[str, set[tuple[str, ...]]]:
    """Return the request and the field in which each marker reaches the hub under a policy."""
    site, found = lab.sites["lab"], defaultdict(set)
    policy = {"reset": True, "add": {"share": share, "allow": get_args(Allowed)}}
    (await site.post("/api/v1/uplink/policy", policy)).raise_for_status()
    requests = [("GET", path, None) for path in await _reads(site)]
    for method, path, body in (*requests, *(("POST", *each) for each in _actions())):
        headers = {"molecule-site": "lab"}
        response = await lab.hub.request(method, f"/api/v1{path}", json=body, headers=headers)
        assert not response.is_server_error, (path, response.text)
        assert response.is_success or body is None or response.status_code == 403, response.text
        is_json = "json" in response.headers["content-type"]
        for field, text in _strings(
            json.loads(response.text) if is_json else {"documents": response.text}
        ):
            for suffix in found_in(text.encode(), SUFFIXES):
                found[suffix].add((path, *field))
    return found


def _outside(fields: set[str], found: dict[str, set[tuple[str, ...]]], suffixes: set[str]) -> str:
    """Return a line for each place of these markers that is not within one of the fields."""
    places = ((suffix, *place) for suffix in suffixes for place in found.get(suffix, ()))
    return "\n".join(sorted(" ".join(one) for one in places if fields.isdisjoint(one[2:])))


@pytest.mark.parametrize("kind", [None, *get_args(Shared)])
async def test_an_opt_in_shares_its_own_kind_of_data_and_no_other(lab, kind):
    found = await _markers_at_the_hub(lab, *filter(None, [kind]))

    own, quoting = MARKERS.get(kind, set()), QUOTED_UNCHANGED.get(kind, set())
    assert _outside(quoting, found, SUFFIXES - own) == ""
    assert own - found.keys() == set()


@pytest.mark.parametrize("kind", get_args(Shared))
async def test_all_other_opt_ins_together_do_not_share_a_kind_of_data(lab, kind):
    found = await _markers_at_the_hub(lab, *(one for one in get_args(Shared) if one != kind))

    quoting = set().union(*(names for one, names in QUOTED_UNCHANGED.items() if one != kind))
    assert _outside(quoting, found, MARKERS[kind]) == ""
