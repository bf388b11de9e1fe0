"""Layers 0 to 2, apart from `support`, do no I/O, and replicas cannot diverge."""

import pytest

from tests.tidy import layers, purity
from tests.tidy.source import ROOT, Source, assert_none, imports, sources

PURE_LAYERS = (0, 1, 2)


def pure_files() -> list[Source]:
    rules = layers.read((ROOT / layers.PAGE).read_text(encoding="utf-8"))
    placed = [(source, rules.place(source.module)) for source in sources("molecule")]
    return [
        source
        for source, place in placed
        if place and place.layer in PURE_LAYERS and place.package != "support"
    ]


def replicated_files() -> list[Source]:
    return [source for source in pure_files() if source.path.startswith("molecule/cluster/")]


CHECKER_MODULES = (
    *("chaos.checker", "chaos.checks", "chaos.failover_times", "chaos.linearizability"),
    *("chaos.recovery_goals", "molecule.chaos.checks", "molecule.chaos.history"),
)
"""Modules and packages that check a recorded history. They must depend on nothing else."""
HISTORY_IO_MODULES = ("molecule.chaos.history.files", "molecule.chaos.history.recorder")


def checker_files() -> list[Source]:
    return [source for source in sources("chaos", "molecule") if _is_checker(source.module)]


def _is_checker(module: str) -> bool:
    return _is_within(module, CHECKER_MODULES) and not _is_within(module, HISTORY_IO_MODULES)


def _is_within(module: str, packages: tuple[str, ...]) -> bool:
    return any(f"{module}.".startswith(f"{package}.") for package in packages)


def checker_violations(files: list[Source]) -> list[str]:
    """Report imports of the product (except its model), of tests and of the chaos runner."""
    return [
        f"{source.path}:{item.line}: imports {item.name}"
        for source in files
        for item in imports(source)
        if _is_within(item.name, ("molecule", "chaos", "tests"))
        and not _is_within(item.name, ("molecule.model",))
        and not _is_checker(item.name)
    ]


def sample(text: str) -> list[Source]:
    return [Source("molecule/cluster/x.py", text)]


def test_pure_layers_import_nothing_impure() -> None:
    assert pure_files()
    assert_none(purity.import_violations(pure_files()))


def test_chaos_checkers_depend_only_on_the_history() -> None:
    assert set(CHECKER_MODULES) <= {source.module for source in checker_files()}
    assert_none(purity.import_violations(checker_files()))
    assert_none(purity.call_violations(checker_files()))
    assert_none(checker_violations(checker_files()))


@pytest.mark.parametrize(
    "text",
    [
        "from molecule.cluster import views",
        "import molecule.node",
        "from chaos.cluster import Cluster",
        "from tests.cluster.recorder import Recorder",
    ],
)
def test_the_rule_finds_a_forbidden_import_in_a_checker(text: str) -> None:
    assert checker_violations([Source("chaos/checks/x.py", text)])


def test_pure_layers_read_no_clock_and_no_file() -> None:
    assert_none(purity.call_violations(pure_files()))


def test_the_replicated_state_does_not_depend_on_the_order_of_sets() -> None:
    assert replicated_files()
    assert_none(purity.divergence_violations(replicated_files()))


@pytest.mark.parametrize(
    "text",
    [
        "import time",
        "from time import monotonic",
        "import os.path",
        "def late():\n    import random",
        "from urllib.request import urlopen",
        "import asyncio",
        "import logging",
        "from molecule.support import scratch_files",
        "from io import open_code",
    ],
)
def test_the_rule_finds_an_impure_import(text: str) -> None:
    assert purity.import_violations(sample(text))


def test_values_in_memory_are_pure() -> None:
    assert (
        purity.import_violations(sample("from io import StringIO\nfrom urllib.parse import quote"))
        == []
    )


@pytest.mark.parametrize("text", ["datetime.now()", "date.today()", "open('x')", "print(1)"])
def test_the_rule_finds_an_impure_call(text: str) -> None:
    assert purity.call_violations(sample(text))


@pytest.mark.parametrize(
    "text",
    [
        "for x in {1, 2}: ...",
        "for x in set(values): ...",
        "names = set()\nfor x in names: ...",
        "def f(names: frozenset[str]): return [x for x in names]",
        "class A:\n    free: set[str]\ndef f(a): return list(a.free)",
        "free: set[str] = set()\nfirst = next(iter(free))",
        "free: set[str] = set()\none = free.pop()",
        "free: set[str] = set()\ntext = ','.join(free)",
        "both = [*(a | set(b))]",
        "x = hash('a')",
        "x = id(y)",
        "x = 0.5",
        "x = float(y)",
        "x = a / b",
    ],
)
def test_the_rule_finds_what_makes_replicas_differ(text: str) -> None:
    assert purity.divergence_violations(sample(text))


@pytest.mark.parametrize(
    "text",
    [
        "free: set[str] = set()\nfor x in sorted(free): ...",
        "free: set[str] = set()\nknown = 'a' in free",
        "for x in {'a': 1}: ...",
        "x = a // b",
        "rows: list[str] = []\nlast = rows.pop()",
    ],
)
def test_the_rule_lets_sorted_sets_and_integers_pass(text: str) -> None:
    assert purity.divergence_violations(sample(text)) == []
