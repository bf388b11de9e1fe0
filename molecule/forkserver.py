"""`python -m molecule.forkserver`: run a node's fork server.

The implementation is in `molecule.supervisor`. This path is stable, because it names the process,
and a supervisor that was started before an upgrade still uses it.
"""

import sys

from molecule.supervisor.fork_server import main

if __name__ == "__main__":
    sys.exit(main())
