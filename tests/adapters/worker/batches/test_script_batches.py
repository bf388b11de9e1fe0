"""A script gives each row of a batch the result or error that it gives the row alone."""

import json

import pytest

from molecule.config import Limits
from molecule.model.codec import lossless_json
from molecule.model.types.exact_number import ExactNumber
from molecule.steps.transform.script_sandbox import SandboxPool
from tests.fakes.loads import Load, same_with_and_without_batches

ROWS = [{"n": n, "x": "é"} for n in range(18)] + [
    {"n": 18, "x": ExactNumber("0.12345678901234567890123")},
    {"n": 19, "x": 2**62},
]


@pytest.fixture
def files(tmp_path):
    (tmp_path / "rows").write_bytes(b"\n".join(map(lossless_json.dumps, ROWS)))
    return {"files": ("file", f"{{root: {tmp_path}}}")}


def process(language, code):
    return f"""steps:
  - {{id: read, type: file.read, connection: files, path: rows, format: json_lines}}
  - {{id: run, type: script, language: {language}, on_error: dead_letter, code: {json.dumps(code)}}}
"""


@pytest.mark.parametrize(
    ("language", "code", "failed"),
    [
        ("python", "n = document['n']\nreturn {**document, 'y': 6 // (n % 7)}", 3),
        ("python", "return [None, 0, False, '', float('nan')][document['n'] % 5]", 8),
        ("python", "import random\nreturn random.random()", 0),
        ("python", "global c\ntry:\n  c += 1\nexcept NameError:\n  c = 1\nreturn c", 0),
        ("python", "print('x' * (99_000 if document['n'] == 4 else 30_000))\nreturn 1", 1),
        ("javascript", "if (document.n % 7 == 0) throw 'no'; return document", 3),
        ("javascript", "c = (globalThis.c ?? 0) + 1; return [c, Math.random()]", 0),
    ],
)
async def test_a_batch_has_the_results_of_single_rows(files, language, code, failed):
    steps, limits = process(language, code), Limits(batch_rows=10)
    outcome = await same_with_and_without_batches(steps, files, limits=limits)
    assert (len(outcome.documents), len(outcome.dead_letters)) == (20 - failed, failed)


async def test_no_number_needs_a_call_of_its_own(files, monkeypatch):
    alone, run = [], SandboxPool.run
    monkeypatch.setattr(SandboxPool, "run", lambda *a, **k: alone.append(a) or run(*a, **k))
    load = Load(process("python", "return document"), files, limits=Limits(batch_rows=10))
    assert ((await load.outcome()).values, len(alone)) == (ROWS, 0)
