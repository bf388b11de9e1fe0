"""Long lists give the same documents, errors and dead letters as ordinary ones."""

import json

import pytest

from molecule.config import Limits
from molecule.engine.windowing import progress
from molecule.model.encoding import load_progress
from molecule.worker.spilling.spill import Spill
from tests.fakes.loads import Load, same_with_and_without_batches

ROWS = 1_300
READ = "{id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}"


@pytest.fixture
def files(tmp_path):
    rows = [
        {"id": n, "name": f"é{n % 7}", "price": "x" if n % 500 == 499 else f"{n}.50", "note": None}
        | ({"tags": ["a", n]} if n > 1_100 and n % 3 else {})
        for n in range(ROWS)
    ]
    (tmp_path / "rows.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    return {"files": ("file", f"{{root: {tmp_path}}}")}


def process(*steps):
    return "steps:\n" + "".join(f"  - {step}\n" for step in steps)


TOTAL = "{id: a, type: map, to: {id: id, total: '$mul(price, 2)', tags: tags, 'all[]': note}%s}"
PAIRS = """{id: a, type: split, path: '[{"n": 1}, {"n": 2}]'}"""
FROM_PARENT = (
    "{id: b, type: map, to: {n: n, total: '$mul($parent.price, 2)', x: %s}, on_error: dead_letter}"
)


@pytest.mark.parametrize(
    ("steps", "state", "count"),
    [
        ([], "COMPLETED", ROWS),
        ([PAIRS, FROM_PARENT % "$parent.tags"], "COMPLETED", 2 * ROWS - 4),
        ([PAIRS, FROM_PARENT % "{sum: n + $parent.id}"], "COMPLETED", 2 * ROWS - 4),
        (
            [PAIRS, "{id: s, type: set, set: {n: n}}", FROM_PARENT % "$properties.n + $parent.id"],
            "COMPLETED",
            2 * ROWS - 4,
        ),
        ([TOTAL % ""], "FAILED", 0),
        ([TOTAL % ", on_error: dead_letter"], "COMPLETED", ROWS - 2),
        ([TOTAL % ", on_error: fail_document"], "FAILED", 0),
        ([TOTAL % ", on_error: drop", "{id: b, type: filter, if: id > 9}"], "COMPLETED", ROWS - 12),
        (
            [TOTAL % ", on_error: continue", "{id: b, type: map, to: {why: $error.code}}"],
            "COMPLETED",
            ROWS,
        ),
        ([TOTAL % ", when: id < 400, merge: true"], "COMPLETED", ROWS),
        (["{id: a, type: map, merge: true, to: {from: $parent.source}}"], "COMPLETED", ROWS),
        (["{id: a, type: map, to: name, output: {into: copy}}"], "COMPLETED", ROWS),
        (["{id: a, type: filter, if: '$number(price) > 5'}"], "FAILED", 0),
        (["{id: a, type: filter, if: '$number(price) > 5', on_error: drop}"], "COMPLETED", 1_293),
        (["{id: a, type: filter, if: id > 1, on_error: dead_letter}"], "COMPLETED", ROWS - 2),
        (
            [
                "{id: a, type: set, set: {n: name}}",
                "{id: b, type: filter, if: $properties.n = 'é1'}",
            ],
            "COMPLETED",
            186,
        ),
        (
            ["{id: a, type: split, path: tags}", "{id: b, type: map, to: $parent.id}"],
            "COMPLETED",
            264,
        ),
        (["{id: a, type: split, path: '[id, name]'}"], "COMPLETED", 2 * ROWS),
        (
            ["{id: a, type: decision, if: id < 5, then: [{id: b, type: map, to: id}]}"],
            "COMPLETED",
            ROWS,
        ),
        (
            ["{id: a, type: filter, if: id < 0}", "{id: b, type: map, to: '1', when_empty: run}"],
            "COMPLETED",
            1,
        ),
    ],
)
async def test_steps_treat_a_long_list_like_an_ordinary_one(files, steps, state, count):
    outcome = await same_with_and_without_batches(process(READ, *steps), files, {"source": "s"})
    assert (outcome.state, len(outcome.documents)) == (state, count)


@pytest.mark.parametrize("each", ["true", "false"])
async def test_a_failure_in_a_long_list_is_caught(files, each):
    catch = "catch: [{steps: [{id: c, type: map, to: {n: n, why: $error.step}}]}]"
    body = f"{READ}, {{id: f, type: filter, if: id < $parent.n}}, {TOTAL % ''}"
    steps = process(f"{{id: t, type: try, each: {each}, body: [{body}], {catch}}}")
    outcome = await same_with_and_without_batches(steps, files, {"n": 3}, {"n": 900})
    assert outcome.values[-1] == {"n": 900, "why": "t/a"}
    assert len(outcome.values) == (4 if each == "true" else 2)


async def test_the_timeline_counts_documents_and_not_batches(files):
    load = Load(process(READ, TOTAL % ", on_error: drop"), files)
    await load.outcome()
    counts = [(one.step, one.documents_in, one.documents_out) for one in load.node.timeline]
    assert counts == [("read", 1, ROWS), ("a", ROWS, ROWS - 2)]
    assert load.used_batches
    assert load.node.ended.documents == ROWS - 2


async def test_another_owner_continues_after_the_last_batch(files, tmp_path, monkeypatch):
    monkeypatch.setattr(progress, "_CHECKPOINT_EVERY_US", 0)
    steps = process(READ, TOTAL % ", on_error: dead_letter", "{id: b, type: filter, if: id > 9}")
    expected = await Load(steps, files, batches=False).outcome()
    load, seen = Load(steps, files), []

    def at_checkpoint(message):
        if not message.HasField("word") or load.node.ended:
            return False
        (tmp_path / "rows.jsonl").unlink(missing_ok=True)
        seen.append(load_progress.from_checkpoint(load.node.position))
        return len(seen) < 4

    load.die_at(at_checkpoint)
    assert await load.outcome() == expected
    assert load.attempts > 2
    assert (seen[0].read, seen[0].total) == (ROWS, ROWS)


@pytest.mark.parametrize("batches", [True, False])
async def test_a_result_beyond_the_size_limit_becomes_a_summary(files, batches):
    load = Load(process(READ), files, batches=batches, limits=Limits(document_bytes_max=100_000))
    outcome = await load.outcome()
    assert (outcome.state, outcome.values[0]["documents"]) == ("COMPLETED", ROWS)
    assert "document_bytes_max" in outcome.values[0]["omitted"]


async def test_a_step_that_needs_a_long_list_in_memory_says_so(files):
    limits = Limits(worker_memory_bytes_max=1_000_000)
    load = Load(process(READ, "{id: a, type: wait, for: 1s}"), files, limits=limits)
    outcome = await load.outcome()
    assert outcome.state == "FAILED"
    assert "1,300 documents do not fit in memory" in outcome.error


def test_spilled_bytes_are_encrypted_and_their_memory_is_reused(tmp_path, monkeypatch):
    files = []
    monkeypatch.setattr(
        "tempfile.TemporaryFile",
        lambda **_: files.append((tmp_path / "spill").open("w+b")) or files[-1],
    )
    spill = Spill(memory_bytes_max=10)
    first, second = spill.put(b"0123456789"), spill.put(b"a patient's name")
    assert (first.read(), second.read()) == (b"0123456789", b"a patient's name")
    stored = (tmp_path / "spill").read_bytes()
    assert stored
    assert b"patient" not in stored
    del first, second
    assert files[0].closed
    assert spill.put(b"0123456789").read() == b"0123456789"
    assert len(files) == 1
