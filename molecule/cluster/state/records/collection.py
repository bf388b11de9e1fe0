"""The metadata of a list that the `collect` step is building.

The documents are stored as items of a queue with the same name (`queue_item.py`).
`collect_commands.py` changes both.
"""

from dataclasses import dataclass

from molecule.model.naming.ids import ProcessName, VersionId


@dataclass(frozen=True, slots=True)
class Collection:
    """A list being collected, with the settings of the execution that will receive it.

    The settings are copied from the execution that added the newest document.
    """

    process: ProcessName
    version: VersionId
    step: str
    """Path of the `collect` step."""
    key: str
    """The collection key, for display only; truncated if long."""
    until_ms: int
    """Cluster time at which the list is complete, however many documents it has."""
    concurrency_key: str
    track: tuple[tuple[str, str], ...]
    priority: int
