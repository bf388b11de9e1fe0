"""Check generated histories of a sync: `python -m tests.generated.sync [--peers] --count 2000`."""

# ruff: noqa: T201

import argparse
import asyncio
import sys
import traceback
from collections import Counter

from molecule.sdk.testing import ContractViolations, SyncHabit
from tests.generated.sync.checks import check
from tests.generated.sync.histories import History
from tests.generated.sync.peer_histories import PeerHistory


async def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--count", type=int, default=2_000)
    parser.add_argument("--first", type=int, default=0, help="the seed of the first history")
    parser.add_argument("--seed", type=int, help="print the events of this one history")
    parser.add_argument(
        "--peers",
        nargs="*",
        type=SyncHabit,
        metavar="HABIT",
        help="use applications that misbehave, in any way or in these",
    )
    options = parser.parse_args()
    first = options.first
    seeds = range(first, first + options.count) if options.seed is None else [options.seed]
    tally, failures, has_peers = Counter(), 0, options.peers is not None
    for seed in seeds:
        history = PeerHistory(seed, options.peers or [*SyncHabit]) if has_peers else History(seed)
        try:
            await (history.check() if has_peers else check(history))
        except Exception as error:  # noqa: BLE001 - a crash of the sync is a failure too
            failures += 1
            print(f"seed {seed}: {error!r}")
            if options.seed is not None and not isinstance(error, ContractViolations):
                traceback.print_exception(error)
        tally += history.tally
    if options.seed is None:
        print(", ".join(f"{name}: {count:,}" for name, count in sorted(tally.items())))
    elif has_peers:
        print(*history.people.events, sep="\n")
    else:
        for words in history.lines:
            print(*words)
    print(f"{failures} of {len(seeds):,} histories failed")
    return bool(failures)


sys.exit(asyncio.run(main()))
