"""Run the CLI as `python -m molecule`, for when the `molecule` script is not on the PATH."""

import sys

from molecule.cli.main import main

if __name__ == "__main__":
    sys.exit(main())
