"""Replay a log and print the resulting state.

The JSON input has `log`, a list of entries in hex. To start from a snapshot it also has `rows`,
`index` and `rolling_hash`. The output is such a snapshot, plus `state_hash`.
"""

import json
import sys
from typing import Any

from molecule.cluster.apply import StateMachine


def replay(request: dict[str, Any]) -> dict[str, Any]:
    """Return the rows and hashes of the state after the last entry."""
    machine = StateMachine()
    if request.get("rows"):
        machine = StateMachine.restore(
            [(table, key, bytes.fromhex(value)) for table, key, value in request["rows"]],
            index=request["index"],
            term=1,
            rolling_hash=bytes.fromhex(request["rolling_hash"]),
        )
    for entry in request["log"]:
        machine.apply_entry(machine.index + 1, 1, bytes.fromhex(entry))
    return {
        "index": machine.index,
        "rolling_hash": machine.rolling_hash.hex(),
        "state_hash": machine.state_hash().hex(),
        "rows": [[table, key, (value or b"").hex()] for table, key, value in machine.rows()],
    }


if __name__ == "__main__":
    sys.stdout.write(json.dumps(replay(json.load(sys.stdin))))
