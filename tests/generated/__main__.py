"""Check a range of seeds: `python -m tests.generated 0 20000`."""

import argparse
import sys
import time

from tests.generated.cases import generate
from tests.generated.comparison import InvalidCase, check
from tests.generated.shrinking import report
from tests.generated.unmodelled import generate_unmodelled


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, nargs="?", default=1, help="the number of seeds")
    parser.add_argument("--show", type=int, default=3, help="failures to shrink and print")
    parser.add_argument("--without", nargs="+", default=(), help="step types or mapped values")
    parser.add_argument(
        "--unmodelled", action="store_true", help="add settings that the model lacks"
    )
    options = parser.parse_args()
    failed = []
    for seed in range(options.first, options.first + options.count):
        case = (generate_unmodelled if options.unmodelled else generate)(seed, options.without)
        try:
            difference = check(case)
        except InvalidCase as error:
            failed.append(seed)
            sys.stdout.write(f"seed {seed} is not a valid process: {error}\n")
            continue
        if difference is not None:
            failed.append(seed)
            if len(failed) <= options.show:
                sys.stdout.write(report(case, difference) + "\n")
                sys.stdout.flush()
    sys.stdout.write(
        f"{options.count - len(failed)} of {options.count} agree "
        f"({time.process_time():.0f} s of CPU); failing seeds: {failed[:50]}\n"
    )
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
