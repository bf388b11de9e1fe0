"""Reduce the time that a command spends on imports.

Python caches the bytecode of modules, but compiles the generated methods of each dataclass on every
start. That and garbage collection take a third of a short command's time.
"""

import contextlib
import dataclasses
import gc
import marshal
import os
import sys
from collections.abc import Iterator
from importlib.util import MAGIC_NUMBER, cache_from_source
from pathlib import Path
from typing import Any, Final

_GC_THRESHOLD_OBJECTS: Final = 1_000_000
_ENTRIES_MAX: Final = 4_000
"""More than all commands need. Only the entries of earlier releases make a cache this large."""


class DataclassBytecode:
    """The compiled methods of dataclasses. The key is their source, so no entry is ever stale."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._stored = self._read()
        self._added: dict[str, bytes] = {}

    @contextlib.contextmanager
    def installed(self) -> Iterator[None]:
        """Use the cache for the dataclasses that the block defines, and then save new entries."""
        # `dataclasses` has no hook, but a global of that module hides the built-in `exec`.
        vars(dataclasses)["exec"] = self._execute
        try:
            yield
        finally:
            del vars(dataclasses)["exec"]
            if self._added and not sys.dont_write_bytecode:
                self._write()

    def _execute(self, source: Any, /, *namespaces: Any, **options: Any) -> None:
        if source in self._stored:
            source = marshal.loads(self._stored[source])  # noqa: S302 - as trusted as a .pyc file
        elif isinstance(source, str):
            code = compile(source, "<string>", "exec")
            self._added[source] = marshal.dumps(code)
            source = code
        exec(source, *namespaces, **options)  # noqa: S102

    def _read(self) -> dict[str, bytes]:
        with contextlib.suppress(OSError, EOFError, ValueError, TypeError):
            magic, entries = marshal.loads(self._path.read_bytes())  # noqa: S302
            if magic == MAGIC_NUMBER and len(entries) <= _ENTRIES_MAX:
                return dict(entries)
        return {}

    def _write(self) -> None:
        partial = self._path.with_suffix(f".{os.getpid()}")
        try:
            # A helper process may have added entries in the meantime.
            partial.write_bytes(marshal.dumps((MAGIC_NUMBER, self._read() | self._added)))
            partial.replace(self._path)
        except OSError:
            with contextlib.suppress(OSError):
                partial.unlink()


@contextlib.contextmanager
def whole_program() -> Iterator[None]:
    """Run a short-lived program's imports and work. The process must exit after the block."""
    gc.set_threshold(_GC_THRESHOLD_OBJECTS)
    with DataclassBytecode(
        Path(cache_from_source(__file__)).with_suffix(".dataclasses")
    ).installed():
        yield
    # Python would otherwise search every module for garbage while it exits.
    gc.freeze()
