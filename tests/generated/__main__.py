"""Check a range of seeds: `python -m tests.generated 0 20000`."""

import argparse
import gc
import sys
import time

import structlog

from tests.generated.operator.histories import QUESTIONS
from tests.generated.replays import OUTCOMES
from tests.generated.seeds import KINDS, failure_of


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    parser.add_argument("--kind", choices=KINDS, default=KINDS[0], help="what to generate")
    parser.add_argument("--show", type=int, default=3, help="failures to shrink and print")
    parser.add_argument("--without", nargs="+", default=(), help="step types or mapped values")
    options = parser.parse_args()
    structlog.configure(processors=[], logger_factory=structlog.ReturnLoggerFactory())
    gc.set_threshold(50_000)
    failed = []
    for seed in range(options.first, options.first + options.count):
        if describe := failure_of(options.kind, seed, options.without):
            failed.append(seed)
            if len(failed) <= options.show:
                sys.stdout.write(f"seed {seed}: {describe()}\n")
                sys.stdout.flush()
    sys.stdout.write(
        f"{options.count - len(failed)} of {options.count} agree "
        f"({time.process_time():.0f} s of CPU); failing seeds: {failed[:50]}\n"
    )
    if QUESTIONS:
        sys.stdout.write(f"a person was asked in {QUESTIONS.total()}: {dict(+QUESTIONS)}\n")
    if OUTCOMES:
        sys.stdout.write(f"replayed executions: {dict(OUTCOMES)}\n")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
