"""Measure how long a large schema takes to load."""

import time
from pathlib import Path
from typing import Final

from molecule.formats.schemas.schema_files import load_named
from tests.bench.bench_cluster import Disturbed
from tests.bench.figures import Figures, Goal, Scale

_FIELDS: Final = 5_000
LOADING: Final = Goal("schemas", "loading a schema of 5,000 fields", "ms")


async def measure(figures: Figures, _scale: Scale, folder: Path) -> None:
    """Read a schema file and conform one document to it."""
    names = [f"field{number}" for number in range(_FIELDS)]
    # The comment differs in each run, so that the schema is not cached.
    text = f"# {folder}\nfields:\n" + "".join(f"  {name}: integer\n" for name in names)
    started = time.perf_counter()
    schema = load_named("wide", {"schemas/wide.yaml": text.encode()})
    value = schema.conform(dict.fromkeys(names, "7"))
    elapsed_s = time.perf_counter() - started
    if value != dict.fromkeys(names, 7):
        raise Disturbed("the document was not converted")
    figures.note(LOADING, elapsed_s * 1000)
