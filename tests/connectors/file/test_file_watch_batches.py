"""A long watched file starts one execution with batches that hold the usual documents."""

import json

import pytest

from molecule.config import Limits
from molecule.connector_base.file.watch import whole_file
from molecule.data.rows import row_batches
from molecule.model.codec import payload
from molecule.model.document import is_batch
from molecule.model.runtime import document_samples
from tests.components.trigger_fakes import Cluster
from tests.connectors.file.test_file_watch import a_trigger, live
from tests.fakes.loads import Load

CSV = "n,m\n" + "".join(f'{n},"a\nb"\n\n' if n % 4 else f"{n},b,c\n" for n in range(1, 22))
JSON_LINES = "".join(
    json.dumps({"n": n, "m": {"z": 10**25, "a": [{"y": 1, "x": 2}]}} if n != 7 else [n]) + "\n"
    for n in range(16)
)


def submitted(cluster):
    (submission,) = cluster.executions.values()
    return payload.encode_documents(submission.documents)


def expanded(cluster):
    documents = []
    for one in payload.decode_documents(submitted(cluster)):
        rows = is_batch(one) and row_batches.decode(cluster.parts[one.value.parts[0]], one)
        documents += rows.documents() if rows else [one]
    return payload.encode_documents(documents)


@pytest.mark.parametrize("batch_rows", [1, 3])
@pytest.mark.parametrize("format_", ["csv", "json_lines"])
async def test_batches_hold_the_documents_of_a_short_file(tmp_path, format_, batch_rows):
    (tmp_path / "flights-1.csv").write_text(CSV if format_ == "csv" else JSON_LINES)
    short, long = Cluster(), Cluster()
    await live(tmp_path, short, a_trigger(per="event", format=format_))
    await live(tmp_path, long, a_trigger(batch_rows, per="event", format=format_))
    assert (len(short.parts), bool(long.parts)) == (0, True)
    assert (expanded(long), long.bad) == (expanded(short), short.bad)
    sample = json.loads(document_samples.of_input(submitted(long)))
    assert (sample["total"], len(sample["documents"])) == (16, batch_rows)


@pytest.mark.parametrize("dies_at", range(12))
async def test_bad_records_are_reported_once_across_a_crash(tmp_path, monkeypatch, dies_at):
    monkeypatch.setattr(whole_file, "_BAD_RECORDS_PER_COMMAND", 2)
    (tmp_path / "flights-1.csv").write_text(CSV)
    cluster = Cluster()
    await live(tmp_path, cluster, a_trigger(7, per="event"), dies_at=dies_at)
    await live(tmp_path, cluster, a_trigger(7, per="event"))
    assert [place for place, _ in cluster.bad] == [f"flights-1.csv:{n}1" for n in range(1, 6)]
    assert len(json.loads(expanded(cluster))) == 16


BAD = "{id: m, type: map, to: {n: '$number(n = \"18\" ? m : n)'}, on_error: fail_document}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "steps",
    [
        "[{id: m, type: map, to: {line: $trigger.line}}]",
        "[{id: r, type: return, when: $number(n) % 2 = 1}, {id: m, type: map, to: {x: n}}]",
        "[{id: s, type: split, path: '[1, 2]'}, {id: m, type: map, to: {n: $parent.n}}]",
        (
            "[{id: g, type: aggregate, by: {k: $trigger.record % 3},"
            " to: {l: $trigger.line}, on_error: dead_letter}]"
        ),
        "[{id: c, type: combine, format: csv, size: 5, on_error: dead_letter}]",
        "[{id: s, type: script, code: return properties}]",
        f"[{{id: f, type: foreach, steps: [{BAD}]}}]",
        f"[{BAD}]\noptions: {{max_failed: 7%}}",
    ],
)
async def test_an_execution_treats_the_batches_like_documents(tmp_path, steps):
    (tmp_path / "flights-1.csv").write_text(CSV)
    outcomes = []
    for batch_rows in (1_000, 3):
        cluster, load = Cluster(), Load(f"steps: {steps}", {}, limits=Limits(batch_rows=batch_rows))
        await live(tmp_path, cluster, a_trigger(batch_rows, per="event"))
        load.input = submitted(cluster)
        load.node.store |= {part.digest: content for part, content in cluster.parts.items()}
        outcomes.append(await load.outcome())
    assert len(outcomes[0].documents) > 2 or outcomes[0].dead_letters
    assert outcomes[1] == outcomes[0]
