"""The temporary folder of one measurement."""

import contextlib
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path


@contextlib.contextmanager
def folder() -> Iterator[Path]:
    """Yield a folder and delete it afterwards. After a failure, keep a copy of the nodes' logs."""
    with tempfile.TemporaryDirectory(prefix="molecule-bench-") as path:
        try:
            yield Path(path)
        except Exception as error:
            if logs := list(Path(path).rglob("log.jsonl")):
                error.add_note(f"The nodes' logs are in {_copy(logs, Path(path))}.")
            raise


def _copy(logs: list[Path], root: Path) -> Path:
    kept = Path(tempfile.mkdtemp(prefix="molecule-bench-logs-"))
    for log in logs:
        shutil.copyfile(log, kept / "-".join(log.relative_to(root).parts))
    return kept
