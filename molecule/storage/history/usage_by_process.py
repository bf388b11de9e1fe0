"""Measure how much storage the most recently finished executions use, per process.

The query opens its own connection, so it delays no other reader. A document that several executions
share is counted once for each of them.
"""

import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Final, NamedTuple

from molecule.model.runtime.storage_cipher import PLAINTEXT, StorageCipher
from molecule.storage import schema

_BY_PROCESS: Final = """
WITH latest AS (
  SELECT execution, environment, process, ended_at_ms, length(body) AS bytes FROM history
  ORDER BY ended_at_ms DESC LIMIT ?)
SELECT environment, process, count(*), min(ended_at_ms), max(ended_at_ms), sum(bytes
  + (SELECT coalesce(sum(length(body)), 0) FROM timeline AS t WHERE t.execution = latest.execution)
  + (SELECT coalesce(sum(size_bytes), 0) FROM payloads AS p WHERE p.execution = latest.execution)
  + (SELECT coalesce(sum(size_bytes), 0) FROM dead_letters AS d
     WHERE d.execution IN (earlier_form(latest.execution), encrypt(latest.execution))))
FROM latest GROUP BY environment, process ORDER BY 6 DESC
"""


class ProcessUsage(NamedTuple):
    """The storage used by one process's executions that finished within a time range."""

    environment: str
    process: str
    executions: int
    first_at_ms: int
    last_at_ms: int
    size_bytes: int


def usage_by_process(
    path: Path, *, latest: int, cipher: StorageCipher = PLAINTEXT
) -> list[ProcessUsage]:
    """Return the usage of the `latest` finished executions by process, largest first.

    This function blocks, so run it in a thread.
    """
    with (
        schema.storage_errors(path),
        closing(sqlite3.connect(f"{path.absolute().as_uri()}?mode=ro", uri=True)) as connection,
    ):
        connection.create_function("encrypt", 1, cipher.encrypt, deterministic=True)
        connection.create_function("earlier_form", 1, cipher.earlier_form, deterministic=True)
        return [ProcessUsage(*row) for row in connection.execute(_BY_PROCESS, (latest,))]
