"""No module imports itself through others, not even inside a function or for type checking."""

from collections.abc import Sequence
from graphlib import CycleError, TopologicalSorter

import pytest

from tests.tidy.source import Source, assert_none, imports, sources


def cycles(files: Sequence[Source]) -> list[str]:
    """Report one import cycle, if there is any."""
    modules = {source.module for source in files}
    graph = TopologicalSorter()
    for source in files:
        for item in imports(source):
            imported = next((name for name in item.candidates if name in modules), None)
            if imported not in (None, source.module):
                graph.add(imported, source.module)
    try:
        graph.prepare()
    except CycleError as error:
        return [" imports ".join(error.args[1])]
    return []


def test_the_source_has_no_import_cycle() -> None:
    assert_none(cycles(sources("molecule")))


@pytest.mark.parametrize(
    "text",
    [
        "import p.a",
        "from p import a",
        "if TYPE_CHECKING:\n    from p.a import A",
        "def load():\n    from p.a import A",
    ],
)
def test_a_planted_cycle_is_reported_in_import_order(text: str) -> None:
    files = [Source("p/a.py", "import p.b"), Source("p/b.py", "import p.c"), Source("p/c.py", text)]
    assert "p.b imports p.c imports p.a" in cycles(files)[0]


def test_a_package_may_import_its_modules_that_import_each_other_through_it() -> None:
    texts = {"p/__init__.py": "from p import a", "p/a.py": "from p import b", "p/b.py": ""}
    assert cycles([Source(path, text) for path, text in texts.items()]) == []
