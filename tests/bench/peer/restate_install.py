"""Install the latest Restate server and Python SDK into a folder that Git ignores."""

import json
import sys
from pathlib import Path
from typing import Final

from tests.bench.peer.installer import run
from tests.tidy.source import ROOT

FOLDER: Final = ROOT / ".venv-restate"
PYTHON: Final = FOLDER / "bin" / "python"
_VERSIONS: Final = FOLDER / "versions.json"
"""Written last, so its presence marks the installation as complete."""
_PACKAGES: Final = FOLDER / "node_modules" / "@restatedev"


def install() -> dict[str, str]:
    """Install Restate unless it is installed, and return the versions of its server and SDK."""
    if not _VERSIONS.exists():
        run(sys.executable, "-m", "venv", FOLDER)
        run(PYTHON, "-m", "pip", "install", "restate-sdk", "hypercorn", "aiohttp", "uvloop")
        # The only install script among the dependencies reports the installation to a third party.
        quietly = ("--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier")
        run("npm", "install", *quietly, "--prefix", FOLDER, "@restatedev/restate-server@latest")
        package = json.loads((_PACKAGES / "restate-server" / "package.json").read_bytes())
        sdk = run(PYTHON, "-c", "import importlib.metadata as m; print(m.version('restate-sdk'))")
        _VERSIONS.write_text(json.dumps({"version": package["version"], "sdk": sdk.strip()}))
    return dict(json.loads(_VERSIONS.read_bytes()))


def server() -> Path:
    """Return the native server. The package's own command would add a Node.js process."""
    return next(_PACKAGES.glob("restate-server-*/bin/restate-server"))
