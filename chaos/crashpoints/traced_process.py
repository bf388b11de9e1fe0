"""Run one script for tracing: `python -m chaos.crashpoints.traced_process SCRIPT FOLDER`."""

import sys
from pathlib import Path

from chaos.crashpoints.scripts import SCRIPTS

if __name__ == "__main__":
    SCRIPTS[sys.argv[1]].run(Path(sys.argv[2]))
