"""Entry point for `python -m chaos.crashpoints`."""

import sys

from chaos.crashpoints.main import main

if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
