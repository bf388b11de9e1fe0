"""`python -m molecule.forkserver`: run a node's fork server.

The implementation is in `molecule.supervisor`. This path is stable, because a running process of an
earlier release starts it by name.
"""

import sys

from molecule.supervisor.fork_server import main

if __name__ == "__main__":
    sys.exit(main())
