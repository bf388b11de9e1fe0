"""`python -m molecule.nursery`: run the fork server that local nodes share.

The implementation is in `molecule.supervisor`. This path is stable, because it names the process,
and a supervisor that was started before an upgrade still uses it.
"""

import sys

from molecule.supervisor.shared_fork_server import main

if __name__ == "__main__":
    sys.exit(main())
