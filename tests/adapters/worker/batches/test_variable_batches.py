"""Variables and caches have the same values with and without batches."""

import pytest

from molecule.config import Limits
from tests.fakes.loads import same_with_and_without_batches

PROCESS = """
variables: {sum: {initial: 0}}
steps:
  - {id: read, type: file.read, connection: files, path: rows.jsonl, format: json_lines}
  - {id: divide, type: map, to: {n: n, group: n % 10}}
  - id: count
    type: variable.set
    when: $variables.sum < 1000
    set: {sum: $variables.sum + 1, checked: $assert(n != 700)}
    on_error: ON_ERROR
  - {id: add, type: cache.add, cache: c, indexes: {g: group}, when: '$cached("c", "g", group) = []'}
  - {id: find, type: cache.find, cache: c, index: g, key: group}
  - {id: use, type: map, to: {total: n + $variables.sum}}
  - {id: check, type: assert, that: total >= 1000 and total < 1010}
"""


@pytest.mark.parametrize(("on_error", "count"), [("drop", 1_099), ("continue", 1_100), ("fail", 0)])
async def test_a_long_list_gives_the_same_outcome(tmp_path, on_error, count):
    (tmp_path / "rows.jsonl").write_text("".join(f'{{"n": {n}}}\n' for n in range(1_100)))
    files = {"files": ("file", f"{{root: {tmp_path}}}")}
    outcome = await same_with_and_without_batches(
        PROCESS.replace("ON_ERROR", on_error), files, limits=Limits(batch_rows=200)
    )
    assert len(outcome.documents) == count, outcome.error
