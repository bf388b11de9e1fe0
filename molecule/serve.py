"""`python -m molecule.serve`: run the supervisor of a node.

The implementation is in `molecule.supervisor`. This path is stable, because it names the process,
and a supervisor that was started before an upgrade still uses it.
"""

import asyncio
import sys

from molecule.supervisor.node_supervisor import main

if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
