"""Read the node settings that releases up to 0.8.0 serialized.

They are in the `.settings` files next to backups. A voter of 0.8.0 also sends them to a joining
server, and its supervisor passes them to a child that starts after the software was replaced.
"""

from collections.abc import Mapping
from typing import Any, Final

RENAMED_LIMITS: Final = {
    "documents_missing_told_max": "documents_missing_reported_max",
    "door_answer_ms": "gateway_response_ms",
    "door_repeat_ms": "gateway_retry_ms",
    "door_wait_for_leader_ms": "gateway_wait_for_leader_ms",
    "late_words_told_max": "stale_commands_recorded_max",
    "rounds_told_max": "timeline_iterations_max",
    "volatile_steps_told_max": "volatile_steps_recorded_max",
    "worker_word_ms_max": "worker_command_ms_max",
}


def migrate(settings: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings with today's names. A limit that is null gets its default."""
    if "limits" not in settings:
        return dict(settings)
    limits = {
        RENAMED_LIMITS.get(name, name): value
        for name, value in settings["limits"].items()
        if value is not None
    }
    return {**settings, "limits": limits}
