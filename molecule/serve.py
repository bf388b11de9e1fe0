"""`python -m molecule.serve`: run the supervisor of a node.

The implementation is in `molecule.supervisor`. This path is stable, because a running process of an
earlier release starts it by name.
"""

import asyncio
import sys

from molecule.supervisor.node_supervisor import main

if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
