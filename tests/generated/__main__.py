"""Check a range of seeds: `python -m tests.generated 0 20000`."""

import argparse
import gc
import multiprocessing
import re
import sys
import time
import traceback
from collections import Counter, defaultdict
from concurrent.futures import ProcessPoolExecutor
from functools import partial

import structlog

from tests.generated.operator import questions
from tests.generated.replays import OUTCOMES
from tests.generated.seeds import KINDS, failure_of

_FORK = multiprocessing.get_context("fork")
_SHOWN = _FORK.Value("i", 0)


def _check(options, seed):
    """Return the kind of a seed's failure, its counts and its CPU time."""
    questions.HISTORIES.clear()
    OUTCOMES.clear()
    started_s = time.process_time()
    try:
        failure = failure_of(options.kind, seed, options.without)
    except Exception:  # noqa: BLE001 - one broken seed must not end a long run
        _print(f"seed {seed}: {traceback.format_exc()}")
        return "exception", Counter(), Counter(), 0
    counts = questions.HISTORIES.copy(), OUTCOMES.copy(), time.process_time() - started_s
    if not failure:
        return None, *counts
    with _SHOWN.get_lock():
        _SHOWN.value += 1
        is_shrunk = _SHOWN.value <= options.show
    if description := failure() if is_shrunk else failure.problem:
        _print(f"seed {seed}: {description}")
    kind = re.search(r"(?:^|\): )(\w+):", failure.problem)
    return kind[1] if kind else "other", *counts


def _print(line):
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    parser.add_argument("--kind", choices=KINDS, default=KINDS[0], help="what to generate")
    parser.add_argument("--show", type=int, default=3, help="failures to shrink and print")
    parser.add_argument("--without", nargs="+", default=(), help="step types, fields or values")
    parser.add_argument("--processes", type=int, default=1, help="seeds to check at once")
    options = parser.parse_args()
    structlog.configure(processors=[], logger_factory=structlog.ReturnLoggerFactory())
    gc.set_threshold(50_000)
    gc.freeze()
    seeds = range(options.first, options.first + options.count)
    failed, histories, outcomes, cpu_s = defaultdict(list), Counter(), Counter(), 0
    with ProcessPoolExecutor(options.processes, _FORK) as pool:
        results = (pool.map if options.processes > 1 else map)(partial(_check, options), seeds)
        for seed, (kind, asked, replayed, spent_s) in zip(seeds, results, strict=True):
            histories, outcomes, cpu_s = histories + asked, outcomes + replayed, cpu_s + spent_s
            if kind:
                failed[kind].append(seed)
    agreeing = options.count - sum(map(len, failed.values()))
    _print(f"{agreeing} of {options.count} agree ({cpu_s:.0f} s of CPU)")
    for kind, own in failed.items():
        _print(f"{kind}: {len(own)} failing seeds: {own[:50]}")
    if histories:
        _print(questions.summary(histories))
    if outcomes:
        _print(f"replayed executions: {dict(outcomes)}")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
