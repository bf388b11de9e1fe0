"""Generated processes and load histories agree with their models, and cover the registry."""

import re
from dataclasses import replace
from fnmatch import fnmatch
from pathlib import Path

import pytest

from molecule.steps.transform.map import Map
from tests.generated import cases
from tests.generated.seeds import failure_of

LEFT_OUT = {
    "diff": "It needs several executions, so the load histories cover it.",
    "sync": "It has its own generated histories.",
    "approval await": "They wait for a person or a signal.",
    "collect dispatch queue.* signal.send site.send": "Their documents go to other executions.",
    "notify respond": "Their output goes to the node, not to a target or a list.",
    "cache.get cache.put cache.remove": "A worker's cache may lose any entry at any time.",
    "data.*crypt data.sign data.verify pgp.*": "They are requests to a connection with keys.",
    "error.describe": "It outputs error messages, which the model does not have.",
    "xml.*": "They need XML documents, and the model would need an XML processor.",
    "target.report": "It takes the place of some `target.rows` steps.",
    "target.ask target.find target.read target.source": "They are fakes, not steps of the product.",
}
"""The steps that no process is generated with. The `target.*` steps stand for all connectors."""


def test_every_step_takes_part_or_has_a_reason():
    registered = set(cases.registry().steps)
    patterns = " ".join(LEFT_OUT).split()
    left_out = {kind for kind in registered if any(fnmatch(kind, one) for one in patterns)}
    assert set(cases.STEPS) == registered - left_out


def test_the_model_uses_no_product_code():
    sources = [path.read_text() for path in Path(__file__).with_name("reference").glob("*.py")]
    imported = re.findall(r"(?:from|import) ((?:molecule|tests)\S*)", "".join(sources))
    assert {name.rpartition(".")[0] for name in imported} == {"tests.generated.reference"}


@pytest.mark.parametrize(
    ("kind", "first", "count"),
    [
        ("processes", 0, 40),
        pytest.param("processes", 1351, 1, id="join within a record"),
        pytest.param("unmodelled", 1186, 1, id="undone write"),
        pytest.param("unmodelled", 156, 1, id="group in a failed block"),
        pytest.param("replays", 0, 4, marks=pytest.mark.slow),
        pytest.param("processes", 40, 200, marks=pytest.mark.slow),
        pytest.param("unmodelled", 0, 70, marks=pytest.mark.slow),
        *(pytest.param("records", first, 15, marks=pytest.mark.slow) for first in (0, 15)),
        pytest.param("extensions", 7, 3, marks=pytest.mark.slow),
        pytest.param("extensions", 40, 25, marks=pytest.mark.slow),
        *(pytest.param("histories", first, 20, marks=pytest.mark.slow) for first in (0, 20, 40)),
        pytest.param("defaults", 335, 10, marks=pytest.mark.slow),
    ],
)
def test_seeds_agree(kind, first, count):
    for seed in range(first, first + count):
        describe = failure_of(kind, seed)
        assert not describe, f"python -m tests.generated {seed} --kind {kind}\n{describe()}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "seed", [129, 248, 325, 340, 342, 418, 532, 579, 603, 605, 1726, 1820, 2206, 3057, 13689, 16024]
)
def test_rare_histories_hold(seed):
    describe = failure_of("histories", seed)
    assert not describe, describe()


@pytest.mark.slow
def test_a_row_that_is_lost_in_a_batch_is_found_and_shrunk(monkeypatch):
    process_rows = Map.process_rows

    def lossy(*arguments):
        outcome = process_rows(*arguments)
        return outcome and replace(outcome, rows=outcome.rows.slice(0, 1))

    monkeypatch.setattr(Map, "process_rows", lossy)
    report = next(filter(None, (failure_of("processes", seed) for seed in range(200))))()
    assert "type: map" in report
    assert report.count("type: ") <= 4
