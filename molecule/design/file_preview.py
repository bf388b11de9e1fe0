"""Read the first records of an uploaded file."""

import contextlib
import itertools
import time
from collections.abc import Iterator
from typing import Any, Final

from molecule.component import time_limit
from molecule.design.bounded_samples import Budget, Sample
from molecule.design.task_input import TaskInput
from molecule.formats.preview import Preview, Settings, Source, read_values
from molecule.formats.records import UnreadableInput
from molecule.formats.schemas.schema_files import load_named
from molecule.model.errors import InvalidInput, StepError

_CHUNK_BYTES: Final = 256 * 1024
_READ_MAX: Final = 5_000
"""How many records are read at least, to count them and to find problems after the first ones."""
_REJECTED_MAX: Final = 100
_SAMPLE_BYTES_MAX: Final = 2 * 1024 * 1024
_TIME_S_MAX: Final = 10


def preview(task: TaskInput) -> dict[str, Any]:
    """Return the first records, the invalid ones and the settings. Raises `InvalidInput`."""
    arguments, content = dict(task.arguments), task.files["file"]
    if schema_name := arguments.pop("schema_name", ""):
        files = {**(task.deployed.files if task.deployed else {}), **task.files}
        arguments["schema"] = load_named(schema_name, files)
    name, sample = arguments.pop("name"), Sample(Budget(_SAMPLE_BYTES_MAX), arguments.pop("limit"))

    def chunks() -> Iterator[bytes]:
        starts = range(0, len(content), _CHUNK_BYTES)
        yield from time_limit.checked(content[start : start + _CHUNK_BYTES] for start in starts)

    settings = Settings(
        **arguments,
        file_bytes_max=task.limits.submission_body_bytes_max,
        rejected_max=_REJECTED_MAX,
        is_sample=True,
    )
    result, is_late = Preview(), False
    read_max = max(_READ_MAX, task.arguments["limit"] + 1)
    try:
        with (
            time_limit.within(_TIME_S_MAX, time.monotonic),
            contextlib.closing(read_values(Source(name, chunks), settings, result)) as values,
        ):
            for value in itertools.islice(values, read_max):
                sample.add(value)
                if is_late := not time_limit.left_s():
                    break
    except time_limit.TimeLimitExceeded:
        raise InvalidInput(
            f"reading {name} took over {_TIME_S_MAX} s: upload a smaller part of it"
        ) from None
    except (UnreadableInput, StepError) as error:  # A `StepError` names an extra to install.
        raise InvalidInput(f"cannot read {name}: {error}") from None
    if sample.total and not sample.values:
        raise InvalidInput(
            f"the first record of {name} exceeds {_SAMPLE_BYTES_MAX} bytes: upload a smaller sample"
        )
    return {
        "records": sample.values,
        "columns": result.columns,
        "count": sample.total,
        "complete": not is_late
        and sample.total < read_max
        and len(result.rejected) < _REJECTED_MAX,
        "rejected": result.rejected,
        "warnings": result.warnings,
        "format": result.format,
        "charset": result.charset,
        "compression": result.compression,
        "layout": result.layout,
    }
