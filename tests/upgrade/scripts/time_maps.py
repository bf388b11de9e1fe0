"""Print the CPU seconds of each job in the JSON on standard input, and the digest of its result."""

import asyncio
import hashlib
import json
import sys
import time

from tests.fakes.loads import Load


async def main() -> None:
    given, report = json.load(sys.stdin), {}
    connections = {name: tuple(one) for name, one in given["connections"].items()}
    for name, steps in given["jobs"].items():
        for _ in range(2):  # The first run imports and compiles.
            load = Load(f"steps: {json.dumps(steps)}", connections)
            started = time.process_time()
            outcome = await load.outcome()
            spent = time.process_time() - started
        assert not outcome.error, outcome.error
        result = json.dumps(outcome.values, sort_keys=True).encode()
        report[name] = [spent, hashlib.sha256(result).hexdigest()]
    sys.stdout.write(json.dumps(report))


asyncio.run(main())
