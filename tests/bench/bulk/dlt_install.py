"""Install dlt into a virtual environment that Git ignores."""

import sys
from typing import Final

from tests.bench.peer.installer import run
from tests.tidy.source import ROOT

FOLDER: Final = ROOT / ".venv-dlt"
PYTHON: Final = FOLDER / "bin" / "python"
_VERSION: Final = FOLDER / "version.txt"
"""Written last, so its presence marks the installation as complete."""
_PACKAGES: Final = ("dlt[postgres,parquet,sql-database]~=1.31.0", "connectorx", "duckdb", "numpy")


def install() -> str:
    """Install dlt unless it is installed, and return its version."""
    if not _VERSION.exists():
        run(sys.executable, "-m", "venv", FOLDER)
        run(PYTHON, "-m", "pip", "install", *_PACKAGES)
        _VERSION.write_text(
            run(PYTHON, "-c", "import importlib.metadata as m; print(m.version('dlt'))")
        )
    return _VERSION.read_text().strip()
