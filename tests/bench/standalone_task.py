"""The input and output of the standalone worker.

They are in a separate module because importing the worker's module disables some imports.
"""

from dataclasses import dataclass, field

KILLED = 137
"""The exit code of a worker that stopped itself after `words_max` commands."""


@dataclass(frozen=True, slots=True)
class Task:
    """An execution to run: the repository's files, the process name and the input documents."""

    files: dict[str, str]
    process: str
    folder: str
    input: list[object]
    words_max: int = 0
    """The worker exits abruptly after this many commands. 0 means never."""


@dataclass(slots=True)
class Measurements:
    """The measurements of one execution. Memory is that of the whole process."""

    state: str = ""
    error: str = ""
    cpu_s: float = 0.0
    began_mb: float = 0.0
    peak_mb: float = 0.0
    words: int = 0
    memory_mb: list[float] = field(default_factory=list)
    """Resident memory after every hundredth command."""
