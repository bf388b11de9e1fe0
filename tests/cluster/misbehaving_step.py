"""A misbehaving step, installed as an extension through an entry point.

The document selects the behaviour: `die` crashes the worker, `eat` exhausts memory, and `sleep`
blocks without being interruptible. `hold` also keeps the interpreter from other threads.
"""

import ctypes
import os
import signal
import time
from pathlib import Path

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.registry import step
from molecule.component.spec import Field, Spec
from molecule.model.document import Document


@step(
    "test.trouble",
    Spec(
        summary="Misbehave as the document requests: `die`, `eat` or `sleep`.",
        fields={"note": Field.text("Nothing.", default="none")},
    ),
)
class Trouble:
    """Passes the document on unchanged, if the worker survives."""

    def __init__(self, config: Config) -> None:
        self._note = config.text("note")

    def process(self, document: Document, _context: StepContext) -> Emit:
        """Misbehave as the document's `do` field requests."""
        asked = document.value.get("do", "") if isinstance(document.value, dict) else ""
        if asked == "die":
            os.kill(os.getpid(), signal.SIGSEGV)
        eaten = []
        while asked == "eat":
            eaten.append(bytearray(os.urandom(1024) * (16 * 1024)))
            time.sleep(0.02)
        if asked == "sleep":
            time.sleep(float(document.value["seconds"]))
        if asked == "hold":
            seconds = document.value["seconds"]
            ctypes.PyDLL(None).system(f"sleep {seconds:d}".encode())
        return Emit(None, document)


def install(folder: Path) -> str:
    """Install this module as an extension, and return the `PYTHONPATH` that enables it."""
    info = folder / "molecule_troubles-1.0.dist-info"
    info.mkdir(parents=True)
    (info / "METADATA").write_text("Metadata-Version: 2.1\nName: molecule-troubles\nVersion: 1.0\n")
    (info / "entry_points.txt").write_text(
        f"[molecule.components]\ntroubles = {__name__}\n", encoding="utf-8"
    )
    root = Path(__file__).parents[2]
    return os.pathsep.join((str(folder), str(root)))
