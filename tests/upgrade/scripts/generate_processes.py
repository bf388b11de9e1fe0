"""Print the steps and rows that a release's process generator draws for a range of seeds."""

import json
import sys

from tests.generated.cases import generate

if __name__ == "__main__":
    first, end, *without = sys.argv[1:]
    cases = [generate(seed, without) for seed in range(int(first), int(end))]
    drawn = {case.seed: {"steps": case.steps, "rows": case.rows} for case in cases}
    # Bytes are printed in PostgreSQL's hex format.
    json.dump(drawn, sys.stdout, default=lambda content: f"\\x{content.hex()}")
