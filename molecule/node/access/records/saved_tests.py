"""Store the test cases of each deployed process, compressed and split into records.

They are not part of a version, because they may hold payloads and must not change its ID.
"""

import base64
import itertools
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

import orjson

from molecule.cluster.state.cluster_state import ClusterState
from molecule.node.access.records import version_bases
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c

FOLDER: Final = "tests/"
_CHUNKS: Final = RecordKind("saved_tests", str)
"""Named `ENVIRONMENT/PROCESS/VERSION/NUMBER`. Only tests that wait for approval have a version."""
_CHUNK_LENGTH: Final = 60_000


@dataclass(frozen=True, slots=True)
class SavedTests:
    """A process's test files, and those that a repository or a promotion last delivered."""

    files: dict[str, str] = field(default_factory=dict)
    base: dict[str, str] = field(default_factory=dict)


def read(state: ClusterState, environment: str, process: str) -> SavedTests:
    """Return the tests of a process, which are empty if it is not deployed."""
    if (active := version_bases.active(state, environment, process)) is None:
        return SavedTests()
    prefix = f"{environment}/{process}/"
    return _read(state, prefix + active.version) or _read(state, prefix) or SavedTests()


def _read(state: ClusterState, name: str) -> SavedTests | None:
    records = (state.access.get(_CHUNKS.name, f"{name}/{number}") for number in itertools.count())
    text = "".join(_CHUNKS.decode(each) for each in itertools.takewhile(bool, records) if each)
    return SavedTests(**orjson.loads(zlib.decompress(base64.b64decode(text)))) if text else None


def stored_in(state: ClusterState, environment: str) -> Iterator[tuple[str, SavedTests]]:
    """Yield all stored tests with their process, including those that wait for approval."""
    for name in list(state.access.kinds.get(_CHUNKS.name, {})):
        owner, process, _, number = name.split("/")
        if (owner, number) == (environment, "0") and (tests := _read(state, name[:-2])):
            yield process, tests


def stored_bytes(state: ClusterState) -> int:
    """Return the compressed size of all tests, which every voter holds in memory."""
    return sum(len(each.value) for each in state.access.kinds.get(_CHUNKS.name, {}).values())


def names_by_process(state: ClusterState, environment: str) -> dict[str, list[str]]:
    """Return the names of the records of each process."""
    names: dict[str, list[str]] = {}
    for name in state.access.kinds.get(_CHUNKS.name, {}):
        if name.startswith(f"{environment}/"):
            names.setdefault(name.split("/")[1], []).append(name)
    return names


def changes_to(
    state: ClusterState, former: list[str], wanted: dict[str, SavedTests]
) -> list[c.AccessChange]:
    """Replace the `former` records with these tests, by `ENVIRONMENT/PROCESS/VERSION`."""
    puts = {}
    for name, tests in wanted.items():
        encoded = orjson.dumps(tests, option=orjson.OPT_SORT_KEYS)
        text = base64.b64encode(zlib.compress(encoded)).decode()
        for number, start in enumerate(range(0, len(text), _CHUNK_LENGTH)):
            puts[f"{name}/{number}"] = text[start : start + _CHUNK_LENGTH]
    changes = [_CHUNKS.delete(name) for name in former if name not in puts]
    for name, text in puts.items():
        record = state.access.get(_CHUNKS.name, name)
        if record is None or _CHUNKS.decode(record) != text:
            changes.append(_CHUNKS.put(name, text))
    return changes
