"""Name the properties of a process's steps that the cluster stores with each version.

The state machine cannot read process definitions. A version that was stored before rules version 8
has no traits until it is applied again.
"""

from typing import Final

UNDOES: Final = "undoes"
"""A step has an `undo`."""
SKIPS_SEEN_INPUT: Final = "skips_seen_input"
"""A `dedup` or `diff` step drops the documents that earlier executions have processed."""
ONCE_IN_LOAD: Final = "once_in_load:"
"""Precedes the path of a `once` step that a retry must not repeat.

Only nodes of release 0.5.0 read this trait and the next one, during an upgrade.
"""
NEEDS_READS: Final = "needs_reads:"
"""Precedes the path of a write that a retry can repeat only with the records of earlier reads."""
LOADS: Final = "loads"
"""The process always reads a list, to which the two traits above apply."""
MAY_LOAD: Final = "may_load:"
"""Precedes the path of a read that counts as a list if it outputs more than it receives."""
MAY_REMOVE_OWN_ROWS: Final = "may_remove_own_rows"
"""In a second run, a step may remove rows that a later write then skips as already written."""
ONLY_READS: Final = "only_reads"
"""Some steps read through a connection, and all others only compute."""
READS_AGAIN: Final = "reads_again"
"""A run reads the rows that earlier runs have failed to deliver."""
TAKES_TURNS: Final = "takes_turns"
"""Runs read the same source, and the process sets no order, so they run one at a time."""
MERGES_WAITING_RUNS: Final = "merges_waiting_runs"
"""A scheduled run that waits for its turn also does the work of the next scheduled time."""
PASSES_PARKED_RUN: Final = "passes_parked_run"
"""Every write recognises its records, so a parked run gives up its turn."""
TRACKS: Final = "tracks:"
"""Precedes the name of a business key."""
SCHEDULED: Final = "scheduled:"
"""Precedes a description of the times at which the trigger fires."""
REPLICATES: Final = "replicates"
"""The trigger is `sql.replicate`."""
DECLARES_API: Final = "declares_api"
"""The listener declares parameters, a typed body, a result or responses."""
DECLARES_RESPONSES: Final = "declares_responses"
"""A worker builds the listener's response from the execution's result."""
READS_LIST: Final = "reads_list"
"""A step reads a list of any length, or a trigger delivers one."""
MAY_BLOCK: Final = "may_block"
"""A step declares that its library can hold the interpreter for seconds."""
USES_WORKER_CACHE: Final = "uses_worker_cache"
"""A step uses the memory of its worker, which other processes may have filled."""
