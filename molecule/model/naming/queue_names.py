"""Define queue names, including those of failure queues and internal queues."""

import re
from typing import Final

NAME: Final = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,99}\Z")
"""The pattern of a valid queue name."""

TAKEN: Final = "taken"
TAKEN_OLDER: Final = "taken_older"
"""The result of taking queue items when the execution may have run before a restore. The restore
may have brought back items that were already consumed.
"""

_FAILED_SUFFIX: Final = ".failed"
_COMPLETIONS_PREFIX: Final = "ends/"
"""No user-defined queue name can start with this prefix."""
_QUERY_PREFIX: Final = "queue:"
"""Marks a trigger's query as one for a queue. The same request can also name a trigger group (the
executions of one trigger event), whose name starts with an environment instead.
"""
BACKLOG_QUERY_PREFIX: Final = "backlog:"
"""Marks a trigger's query as one for its process's backlog. The count at which to stop follows."""
KEYS_QUERY_PREFIX: Final = "keys:"
"""Marks a query for the idempotency keys that have an execution. One key per line follows."""
PREDECESSOR_QUERY_PREFIX: Final = "predecessor:"
"""Marks a query for an unfinished execution of a version with another `per` than the following."""
REPEATED_KEYS_PREFIX: Final = "repeated:"
"""Precedes the query for a queue, to ask for several items of each ordering key."""
BATCH_KEY: Final = "batch"
"""Any two batches may have messages with the same key, so ordered batches share this one."""


def failure_queue(queue: str) -> str:
    """Return the queue for items that failed too often in `queue`.

    A failure queue is its own failure queue.
    """
    return queue if queue.endswith(_FAILED_SUFFIX) else f"{queue}{_FAILED_SUFFIX}"


def completion_queue(process: str) -> str:
    """Return the queue that tells `process` about finished executions that it subscribes to."""
    return f"{_COMPLETIONS_PREFIX}{process}"


def query_name(environment: str, queue: str) -> str:
    """Return the name that a trigger uses to query the items waiting in a queue."""
    return f"{_QUERY_PREFIX}{environment}/{queue}"


def parse_query_name(name: str) -> tuple[str, str] | None:
    """Split a result of `query_name` into environment and queue; return None for other names."""
    if not name.startswith(_QUERY_PREFIX):
        return None
    environment, _, queue = name.removeprefix(_QUERY_PREFIX).partition("/")
    return environment, queue
