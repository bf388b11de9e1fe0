"""Record the inputs of each built process, so that the next build can skip the unchanged ones.

Invariant: a build that skips processes reports the same errors and warnings as a complete one.
"""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import Final

import orjson

from molecule.definition.analysis.record_safety import key_names, shared_keys
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.resources import forwarded_rows, shared_tables
from molecule.definition.resources.build_results import Environment
from molecule.model.errors import Finding

_COMPARED_BY_USE: Final = ("processes/", "connections/", "environments/", "tests/")
"""The folders whose files cannot affect a process that does not use them."""
_LOOKED_UP_BY_NAME: Final = ("tables/", "schemas/")
"""The folders in which a new file may change what a name refers to."""


@dataclass(slots=True)
class BuildRecord:
    """The inputs of a valid process, and the facts that the checks of its repository need."""

    process: str
    is_called: bool
    files: Sequence[str]
    connections: Sequence[str]
    has_connection_patterns: bool
    subscribes_to: str
    trigger_position: Sequence[int]
    warnings: Sequence[Finding]
    table_writes: Sequence[shared_tables.TableWrite] = ()
    name_uses: Sequence[key_names.NameUse] = ()
    key_uses: Sequence[shared_keys.KeyUse] = ()
    row_uses: Sequence[forwarded_rows.RowUse] = ()
    digest: str = ""

    @classmethod
    def of(
        cls, definition: ProcessDefinition, files: Sequence[str], warnings: Sequence[Finding]
    ) -> BuildRecord:
        """Describe a process that consists of `files`."""
        trigger = definition.trigger
        return cls(
            definition.name,
            trigger.capabilities.is_called,
            files,
            definition.connections,
            "more_connections" in trigger.config
            or any(step.has_more_connections for step in definition.all_steps()),
            trigger.hearing.process if trigger.hearing is not None else "",
            (trigger.place.line, trigger.place.column),
            warnings,
            name_uses=key_names.of_process(definition),
            key_uses=shared_keys.of_process(definition),
            row_uses=forwarded_rows.of_process(definition),
        )


@dataclass(slots=True)
class Increment:
    """The input and the output of an incremental build. Records are keyed by process file."""

    earlier: Mapping[str, BuildRecord]
    built_max: int
    """The number of changed processes after which a build without errors stops."""
    records: dict[str, BuildRecord] = field(default_factory=dict)
    """The processes that were built or found unchanged."""
    is_partial: bool = False
    """Whether changed processes are left for another build."""


class BuildInputs:
    """Computes the digest of everything that the build of one process reads."""

    def __init__(
        self,
        files: Mapping[str, bytes],
        environment: Environment,
        connectors: Mapping[str, str],
        extensions: Iterable[str],
    ) -> None:
        self._environment = environment
        self._files = {path: hashlib.sha256(content).hexdigest() for path, content in files.items()}
        shared = [
            (path, "" if path.startswith(_LOOKED_UP_BY_NAME) else digest)
            for path, digest in sorted(self._files.items())
            if not path.startswith(_COMPARED_BY_USE)
        ]
        self._shared = _digest(
            shared, sorted(environment.routes), environment.key_tables, sorted(extensions)
        )
        self._connectors = _digest(connectors)
        sites = [own.get("connections", {}) for own in environment.sites.values()]
        self._connections = {
            name: _digest(environment.connections.get(name), [own.get(name) for own in sites])
            for name in connectors
        }

    def digest(self, record: BuildRecord) -> str:
        """Return the digest of the current content of the inputs that a record names."""
        return _digest(
            self._shared,
            [self._files.get(path) for path in record.files],
            [self._connections.get(name) for name in record.connections],
            record.has_connection_patterns and self._connectors,
            self._environment.triggers.get(record.process),
        )


def encode(records: Mapping[str, BuildRecord]) -> bytes:
    """Encode records for the node process, which keeps them until the next build."""
    # orjson encodes neither named tuples nor subclasses of `Finding`.
    return orjson.dumps(
        records, default=lambda one: list(one) if isinstance(one, tuple) else asdict(one)
    )


def decode(encoded: bytes) -> dict[str, BuildRecord]:
    """Decode the result of `encode`, or empty bytes."""
    records = {}
    for file, fields in orjson.loads(encoded or b"{}").items():
        fields["warnings"] = [Finding(**one) for one in fields["warnings"]]
        fields["table_writes"] = [shared_tables.TableWrite(*one) for one in fields["table_writes"]]
        fields["name_uses"] = [key_names.NameUse(*one) for one in fields["name_uses"]]
        fields["key_uses"] = [shared_keys.KeyUse(*one) for one in fields["key_uses"]]
        fields["row_uses"] = [forwarded_rows.RowUse(*one) for one in fields["row_uses"]]
        records[file] = BuildRecord(**fields)
    return records


def _digest(*values: object) -> str:
    return hashlib.sha256(ascii(values).encode()).hexdigest()
