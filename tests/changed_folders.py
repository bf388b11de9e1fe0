"""Order test files by how recently their packages were changed.

Folders decide instead of imports, because the component registry imports nearly every module.

The changed packages take turns to add one test file each, most recent first, until their times in
`tests/durations.txt` reach 300 seconds. An unlisted file counts as 60, and a file over 100 runs
only in `.ci/run all` and `.ci/run slow`. A merge counts as one commit, and uncommitted changes do
not count. In a shallow clone or an archive, every package counts as changed.
"""

import hashlib
import itertools
from collections.abc import Collection, Iterable, Iterator, Sequence
from pathlib import PurePosixPath
from typing import Final

_MIRRORS: Final = ("tests/", "tests/unit/", "tests/adapters/", "tests/components/")
"""The folders that repeat the layout of `molecule/`."""
_SIMULATED: Final = ("tests/simulation/", "tests/properties/")
ALSO_TESTED_IN: Final = {
    ".ci/": ("tests/tidy/",),
    "chaos/": ("tests/adapters/chaos_runner/", "tests/adapters/crashpoints/", "tests/unit/chaos"),
    "docs/": ("tests/tidy/test_website.py",),
    "docs/examples/": ("tests/unit/boomi/", "tests/adapters/rehearsal/"),
    "docs/how-to/": ("tests/cluster/test_how_to.py", "tests/unit/rehearsal/test_common_steps.py"),
    "docs/patterns/": ("tests/cluster/test_patterns.py",),
    "docs/tutorial.md": ("tests/cluster/test_tutorial.py",),
    "helm/": ("tests/helm/",),
    "molecule/access/": ("tests/adapters/node/access/",),
    "molecule/api/": ("tests/adapters/gateway/", "tests/adapters/node/access/"),
    "molecule/cli/": ("tests/adapters/gateway/test_cli.py", "tests/adapters/local/"),
    "molecule/cluster/": _SIMULATED,
    "molecule/component/batches/": ("tests/generated/", "tests/adapters/worker/"),
    "molecule/data/": ("tests/generated/", "tests/properties/", "tests/adapters/worker/"),
    "molecule/definition/": ("tests/adapters/node/actions/deployments/",),
    "molecule/design/": ("tests/adapters/node/design/",),
    "molecule/engine/": (*_SIMULATED, "tests/adapters/worker/"),
    "molecule/hybrid/": ("tests/cluster/hybrid/",),
    "molecule/model/codec/": ("tests/generated/", "tests/properties/", "tests/adapters/worker/"),
    "molecule/model/types/": ("tests/generated/", "tests/properties/", "tests/adapters/worker/"),
    "molecule/node/": ("tests/cluster/",),
    "molecule/raft/": (*_SIMULATED, "tests/cluster/"),
    "molecule/scheduler/": _SIMULATED,
    "molecule/sdk/": ("tests/components/", "tests/connectors/"),
    "molecule/storage/": ("tests/adapters/crashpoints/", "tests/cluster/"),
    "molecule/support/": ("tests/adapters/", "tests/connectors/"),
    "molecule/triggers/": ("tests/connectors/",),
    "proto/": ("tests/adapters/rpc/",),
    "tools/": ("tests/tidy/",),
}
"""The tests of a folder that are not in a folder of the same name, by path prefix."""


def in_priority_order(
    files: Iterable[str], commits: Sequence[Collection[str]], seed: str
) -> list[str]:
    """Return the `files` that test what the `commits` changed. The newest commit is the first.

    The changed folders take turns, so that one with many tests does not use the whole budget.
    Within a folder, changed test files come first. `seed` shuffles the files of equal priority, so
    that successive commits cover different ones.
    """

    def by_age(ages: dict[str, int], names: Iterable[str]) -> list[str]:
        def key(name: str) -> tuple[int, bytes]:
            return ages.get(name, len(commits)), hashlib.sha256(salt + name.encode()).digest()

        return sorted(names, key=key)

    salt = hashlib.sha256(seed.encode()).digest()
    path_ages: dict[str, int] = {}
    for age, paths in enumerate(commits):
        for path in paths:
            path_ages.setdefault(path, age)
    ordered = by_age(path_ages, files)
    prefix_ages: dict[str, int] = {}
    for path, age in path_ages.items():
        for prefix in _prefixes_for(path, ordered):
            prefix_ages.setdefault(prefix, age)
    queues = [
        [file for file in ordered if file.startswith(prefix)]
        for prefix in by_age(prefix_ages, prefix_ages)
    ]
    turns = itertools.chain.from_iterable(itertools.zip_longest(*queues))
    return list(dict.fromkeys(filter(None, turns)))


def _prefixes_for(path: str, files: list[str]) -> Iterator[str]:
    """Yield the nearest folders that have tests for a changed file."""
    for source, prefixes in ALSO_TESTED_IN.items():
        if path.startswith(source):
            yield from prefixes
    # The shared code of connectors is tested through the connectors.
    top, _, inner = path.replace("/connector_base/", "/connectors/").partition("/")
    roots = {"molecule": _MIRRORS, "tests": ("tests/",)}.get(top, ())
    for folder in PurePosixPath(inner).parents[:-1]:
        prefixes = tuple(f"{root}{folder}/" for root in roots)
        if any(file.startswith(prefixes) for file in files):
            yield from prefixes
            return
