"""Select the part of an environment's settings that one process depends on.

A running process reads the environment's name and values, the settings of its own connections, and
whether it records documents. A change to anything else neither reopens it nor restarts its trigger.
"""

import hashlib
from collections.abc import Iterable
from pathlib import PurePosixPath

from molecule.definition.resources import environment_codec
from molecule.definition.resources.build_results import Environment
from molecule.model.codec import lossless_json


class ProcessSettings:
    """An environment's stored settings, decoded once for all of its processes."""

    def __init__(self, settings: bytes) -> None:
        """Decode the settings. Raises `DamagedData`."""
        self._environment = environment = environment_codec.decode(settings)
        self._shared_digest = _digest([environment.name, environment.values])

    def of_process(self, process: str, connections: Iterable[str]) -> Environment:
        """Return the environment as a process with these connections sees it."""
        whole = self._environment
        return Environment(
            whole.name,
            whole.values,
            {name: whole.connections[name] for name in connections if name in whole.connections},
            record_documents={process: True} if whole.records_documents(process) else {},
        )

    def digest(self, process: str, connections: Iterable[str]) -> str:
        """Return a digest that changes exactly when the result of `of_process` does."""
        own = self.of_process(process, sorted(connections))
        return _digest([self._shared_digest, own.connections, own.record_documents])


def connections_in(paths: Iterable[str]) -> list[str]:
    """Return the connections of a version, given the paths of the files in its package."""
    return [PurePosixPath(path).stem for path in paths if path.startswith("connections/")]


def _digest(value: object) -> str:
    return hashlib.sha256(lossless_json.dumps(value)).hexdigest()
