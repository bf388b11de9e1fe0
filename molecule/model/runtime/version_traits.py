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
"""Precedes the path of a `once` step that a retry must not repeat."""
NEEDS_READS: Final = "needs_reads:"
"""Precedes the path of a write that a retry can repeat only with the records of earlier reads."""
LOADS: Final = "loads"
"""The process always reads a list, to which the two traits above apply."""
MAY_LOAD: Final = "may_load:"
"""Precedes the path of a read that counts as a list if it outputs more than it receives."""
TRACKS: Final = "tracks:"
"""Precedes the name of a business key."""
