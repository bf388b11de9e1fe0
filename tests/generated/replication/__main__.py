"""Check a range of seeds: `python -m tests.generated.replication 0 300`."""

import argparse
import asyncio
import gc
import sys

import structlog

from tests.generated.replication import histories, systems


async def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    options = parser.parse_args()
    structlog.configure(processors=[], logger_factory=structlog.ReturnLoggerFactory())
    gc.set_threshold(50_000)
    failed = []
    async with systems.servers() as servers:
        for seed in range(options.first, options.first + options.count):
            if problem := await histories.check(servers, seed):
                failed.append(seed)
                shown = problem if options.count == 1 else problem.splitlines()[-1]
                sys.stdout.write(f"seed {seed}: {shown}\n")
                sys.stdout.flush()
    sys.stdout.write(
        f"{options.count - len(failed)} of {options.count} hold; failing seeds: {failed}\n"
        f"{dict(histories.PLAYED)}\n"
    )
    return bool(failed)


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
