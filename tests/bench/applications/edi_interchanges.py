"""Receive the same orders in 400 X12 interchanges and in one, on a single node.

A run lasts until the orders are stored in a file and every acknowledgement is delivered to another.
"""

import asyncio
import json
import re
import shutil
import time
from pathlib import Path
from typing import Final

from molecule.cli.client.polling import poll_until
from molecule.cli.local.cluster_folder import Layout
from tests.bench import machine
from tests.bench.bench_cluster import BenchCluster, Disturbed
from tests.bench.figures import Figures, Goal, Scale

NAME: Final = "edi-interchanges"
_INTERCHANGES: Final = 400
_ORDERS: Final = 4_000
_LINES: Final = 5
ONE: Final = Goal(NAME, "4,000 EDI orders in one interchange", "s")
MANY: Final = Goal(NAME, "4,000 EDI orders in 400 interchanges", "s")
RATIO: Final = Goal(NAME, "400 EDI interchanges, relative to one", "times", 2)

_HEAD: Final = "molecule: 2\ntrigger: {type: manual}\n"
_RECEIVE: Final = """process: receive
steps:
  - {id: read, type: file.read, connection: files, path: orders.x12, format: bytes}
  - {id: receive, type: edi.receive, connection: acme, timeout: 5m}
  - id: extract
    type: map
    to: {number: 'segments[tag="BEG"].e3.c1', lines: '$count(segments[tag="PO1"])'}
  - {id: gather, type: combine}
  - {id: store, type: file.write, connection: files, path: out/orders.csv, format: csv}
"""
_DELIVER: Final = """process: deliver
steps:
  - id: deliver
    type: file.write
    connection: files
    path: "out/${$properties.control_number}.997"
    format: bytes
"""
_PARTNER: Final = """connection: acme
connector: edi
options: {standard: x12, local_id: SHOP, partner_id: ACME, transport: deliver}
"""


async def measure(figures: Figures, scale: Scale, folder: Path) -> None:
    """Time alternating pairs, after a short file that warms up the node."""
    root = folder / "files"
    root.mkdir()
    environment = {"environment": "edi", "connections": {"files": {"root": str(root)}}}
    files = {
        "processes/receive.yaml": _HEAD + _RECEIVE,
        "processes/deliver.yaml": _HEAD + _DELIVER,
        "connections/acme.yaml": _PARTNER,
        "connections/files.yaml": "connection: files\nconnector: file\n",
        "environments/edi.yaml": json.dumps(environment),
    }
    async with BenchCluster(folder, Layout(nodes=1, timing_profile="relaxed")) as site:
        await site.post(await site.leader(), "/apply", {"files": files}, environment="edi")
        numbers = range(1, 11)
        await _receive(site, root, numbers, 1)
        for pair in range(1 if scale.is_quick else 5):
            seconds = {}
            for goal, count in [(ONE, 1), (MANY, _INTERCHANGES)][:: -1 if pair % 2 else 1]:
                numbers = range(numbers.stop, numbers.stop + count)
                roles = site.pids()
                before = machine.cpu_seconds(roles)
                async with site.undisturbed():
                    seconds[goal] = await _receive(site, root, numbers, _ORDERS // count)
                after = machine.cpu_seconds(roles)
                cpu_s = {role: round(after[role] - before[role], 2) for role in after}
                figures.note(goal, seconds[goal], cpu_s=cpu_s)
            figures.note(RATIO, seconds[MANY] / seconds[ONE])


async def _receive(site: BenchCluster, root: Path, numbers: range, orders_each: int) -> float:
    node, out = await site.leader(), root / "out"
    out.mkdir()
    (root / "orders.x12").write_text("".join(_interchange(each, orders_each) for each in numbers))

    async def finished() -> bool | None:
        counts = (await site.status(site.nodes[node]))["counts"]
        return not any(counts[state] for state in ("PENDING", "ASSIGNED", "WAITING")) or None

    started = time.monotonic()
    await site.post(node, "/executions", {"process": "receive", "environment": "edi", "input": {}})
    await poll_until(finished, what="the orders and acknowledgements", within_s=300, pause_s=0.05)
    seconds = time.monotonic() - started
    failed = await site.send("GET", node, "/executions", environment="edi", state="FAILED")
    if failed["items"]:
        raise Disturbed(f"an execution failed: {failed['items'][0]}")
    await asyncio.to_thread(_verify, out, numbers, orders_each)
    await asyncio.to_thread(shutil.rmtree, out)
    return seconds


def _interchange(number: int, orders: int) -> str:
    lines = "".join(f"PO1*{line}*12*EA*2.50**VP*A-{line}~" for line in range(1, _LINES + 1))
    messages = "".join(
        f"ST*850*{at:04}~BEG*00*SA*P{number}-{at}**20260301~{lines}SE*{_LINES + 3}*{at:04}~"
        for at in range(1, orders + 1)
    )
    return (
        f"ISA*00*{'':10}*00*{'':10}*ZZ*{'ACME':15}*ZZ*{'SHOP':15}*260301*1200*^*00501*"
        f"{number:09}*0*P*:~GS*PO*ACME*SHOP*20260301*1200*{number}*X*005010~{messages}"
        f"GE*{orders}*{number}~IEA*1*{number:09}~"
    )


def _verify(out: Path, numbers: range, orders: int) -> None:
    rows = [f"P{number}-{at},{_LINES}" for number in numbers for at in range(1, orders + 1)]
    if (out / "orders.csv").read_text().splitlines() != ["number,lines", *rows]:
        raise Disturbed("the stored orders differ from the received ones")
    if sorted(int(path.stem) for path in out.glob("*.997")) != list(numbers):
        raise Disturbed("the acknowledgements do not have consecutive control numbers")
    for number in numbers:
        expected = rf"~AK1\*PO\*{number}~.*~AK9\*A(\*{orders}){{3}}~.*~IEA\*1\*{number:09}~"
        if not re.search(expected, (out / f"{number}.997").read_text()):
            raise Disturbed(f"interchange {number} has a wrong acknowledgement")
