"""The jobs that have found a fault, stored because the job of a seed changes with the catalog."""

import json
from pathlib import Path

from tests.generated.operator.records.jobs import Job

_JOBS = json.loads(Path(__file__).with_suffix(".json").read_text("utf-8"))


def pinned(seed):
    """Return the job that a seed had when it found a fault."""
    return Job(**{name: _tuples(value) for name, value in _JOBS[str(seed)].items()}, seed=seed)


def _tuples(value):
    return tuple(map(_tuples, value)) if isinstance(value, list) else value
