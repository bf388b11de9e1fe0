"""The ordinary loads are valid processes, and their check notices a wrong result."""

import pytest

from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.bench.loads import jobs, order_lines, reference
from tests.bench.loads.targets import Checksums

pytestmark = pytest.mark.slow


def test_the_process_files_have_no_errors():
    files = {path: text.encode() for path, text in jobs.repository().items()}
    assert lint(files, discover(), Limits()).faults == ()


def test_the_checksums_cover_cells_order_and_targets(tmp_path):
    order_lines.write(tmp_path / "lines.csv", range(20))
    (target, first), *rest = rows = list(reference.results("plain", tmp_path / "lines.csv"))
    changed, moved = [(target, first | {"remark": ""}), *rest], [("overseas", first), *rest]
    for wrong in (rest, rows[::-1], changed, moved):
        assert Checksums().add(wrong) != Checksums().add(rows)
