"""Edit a generated process, and compare a replay with really running both versions on a node."""

import contextlib
import copy
import tempfile
from collections import Counter, defaultdict
from dataclasses import replace
from functools import cache
from pathlib import Path
from unittest import mock

from molecule.config import Limits
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol import rejected_records
from molecule.engine.protocol.instructions import Commit, Finish, PerformRequest
from molecule.model.codec import payload
from molecule.worker.runtime.opened_process import OpenedProcess
from tests.adapters.node.deployment_site import REGISTRY
from tests.fakes.replaying_node import ReplayingNode
from tests.fakes.target import Target, Upsert
from tests.fakes.working_node import working_node
from tests.generated import cases, comparison
from tests.generated.reference.ordering import all_steps
from tests.generated.reference.steps import WRITES

_LEFT_OUT = ("dedup", "table.put", "table.get", "table.delete", "guard", "parallel")
"""With these steps, a real run depends on earlier runs or on timing."""
_BATCHED = ("target.upsert", "target.insert")
OUTCOMES = Counter()


@cache
def _registry():
    return replace(cases.registry(), triggers=REGISTRY.triggers)


def _files(case, table=comparison.TABLES["names"]):
    for step in all_steps(case.steps):
        step.pop("concurrency", None)
        if step["type"] in WRITES:
            step.pop("output", None)
    comparison.build(case)
    text, called = comparison.sources(case)
    return {
        f"processes/{name}.yaml": f"molecule: 2\nprocess: {name}\n{body}"
        for name, body in {"job": text, **called}.items()
    } | {"tables/names.csv": table, "environments/dev.yaml": "environment: dev\n"}


def _edited(draw, case):
    """Return the files with another table row, or a step added, removed or replaced."""
    steps = copy.deepcopy(case.steps)
    if "names" in repr(steps) and draw.random() < 0.5:
        return _files(case, comparison.TABLES["names"].replace("\na,", draw.pick("\na,x", "\nz,")))
    blocks = [step.get(name) for step in all_steps(steps) for name in ("steps", "then", "body")]
    siblings = draw.choice([steps, *(one for one in blocks if isinstance(one, list))])
    at = draw.randrange(len(siblings))
    removed, added = draw.pick((0, 1), (1, 1), (1, 0))
    siblings[at : at + removed] = draw.steps(1) if added else []
    return _files(replace(case, steps=steps))


def _generate(seed, without):
    draw = cases.Draw(seed)
    while True:
        draw.start((*_LEFT_OUT, *without))
        case = cases.Case(seed, [*draw.steps(), draw.step(draw.choice(WRITES))], [], is_read=False)
        inputs = [[draw.row(at + size) for at in range(size)] for size in (1, 2, 7)]
        with contextlib.suppress(comparison.InvalidCase):
            return _files(case), _edited(draw, case), inputs


async def _really_run(working, target, rows):
    """Return the execution's id, and everything that it left behind."""
    letters, types, handle = [], {}, Interpreter.handle

    def observed(interpreter, event):
        instructions = handle(interpreter, event)
        for one in instructions:
            if isinstance(one, Commit | Finish):
                letters.extend(rejected_records.expand(one.dead_letters))
            elif isinstance(one, PerformRequest):
                types[one.step.path] = one.step.type
        return instructions

    with mock.patch.object(Interpreter, "handle", observed):
        name = await working.submit(*rows)
        await working.settle()
    writes = defaultdict(list)
    for key, body in target.received:
        step = key.split("/", 1)[1].rsplit("/", 1)[0]
        writes[types[step]].append(body if types[step] in _BATCHED else (step, body))
    target.received.clear()
    node, execution = working.node, await working.read("execution", name)
    row = await node.store.payload(name, "result")
    result = await node.payloads.expand(await node.payloads.read_row(row)) if row else b""
    return name, {
        "failed": execution["state"] != "COMPLETED",
        "code": execution["error_code"],
        "writes": list(writes.items()),
        "letters": sorted(
            (one.failure.code, payload.encode_value(one.document.value)) for one in letters
        ),
        "result": [
            payload.encode_value(d.value) for d in payload.decode_documents(result or b"[]")
        ],
    }


def _right_outcomes(before, after):
    if before == after:
        return {"same"}
    if before["failed"] != after["failed"]:
        return {"failing" if after["failed"] else "fixed"}
    if after["failed"] or set(after["letters"]) <= set(before["letters"]):
        is_worse = not after["failed"] and len(after["letters"]) > len(before["letters"])
        return {"failing" if is_worse else "different"}
    # As many dead letters as before may be the same records with other values.
    is_worse = len(after["letters"]) > len(before["letters"])
    return {"failing"} if is_worse else {"failing", "different"}


def _shown(files):
    return "\n".join(f"# {path}\n{text}" for path, text in files.items())


async def _compare(working, target, old, new, inputs):
    node = ReplayingNode(working)
    await node.deploy(old)
    before = dict([await _really_run(working, target, rows) for rows in inputs])
    index = working.node.state.index
    unchanged, edited = [
        await node.replay(files=f, repository=True, reads=True) for f in (old, new)
    ]
    if target.received or working.node.state.index != index:
        return "the replay has written something"
    if unchanged["counts"]["same"] != len(inputs) or edited["skipped"]:
        return f"unchanged: {unchanged}\nedited: {edited}"
    await node.deploy(new)
    examples = {one["execution"]: one for one in edited["examples"]}
    for (name, first), rows in zip(before.items(), inputs, strict=True):
        _, second = await _really_run(working, target, rows)
        example = examples.get(name, {"outcome": "same"})
        OUTCOMES[example["outcome"]] += 1
        if example["outcome"] not in _right_outcomes(first, second):
            return f"reported: {example}\nbefore: {first}\nafter: {second}"
    return None


async def check(seed, without=()):
    """Return a description of what the replay got wrong, or None."""
    (old, new, inputs), target = _generate(seed, without), Target()
    with (
        tempfile.TemporaryDirectory() as folder,
        mock.patch("tests.fakes.working_node.REGISTRY", _registry()),
        mock.patch("tests.adapters.node.deployment_site.REGISTRY", _registry()),
        mock.patch("molecule.rehearsal.replay.reads.READS_PER_S", 10**6),
        mock.patch.object(OpenedProcess, "client_of", mock.AsyncMock(return_value=target)),
        mock.patch.object(Upsert, "_check"),  # No replay can know what a target would refuse.
    ):
        async with working_node(
            Path(folder), Limits(batch_rows=2) if seed % 2 else None
        ) as working:
            problem = await _compare(working, target, old, new, inputs)
    return problem and f"{problem}\n{_shown(old)}\n{_shown(new)}"
