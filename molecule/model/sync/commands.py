"""The input that selects the action of a sync's execution."""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any, Final

FROM_API: Final = "sync_api"
API_PROPERTIES: Final = {"trigger": {FROM_API: True}}
"""Marks the input of the API's sync operations. A caller controls only a document's value."""
UNSYNCHRONIZED: Final = "unsynchronized"
"""The error code of a run that leaves records behind, which later polls try again."""
FORBIDDEN: Final = "forbidden"
"""The error code for an input that needs this mark, and lacks it."""
NOT_STORED: Final = "not_stored"
"""The error code of a run that has created records without a value, which no poll adds."""
SURVEY_KEY: Final = "survey"
"""The concurrency key of plans and comparisons, which store nothing and so need no turn."""


class Action(StrEnum):
    """The job of one execution."""

    POLL = "poll"
    CHECK = "check"
    PLAN = "plan"
    COMPARE = "compare"
    FIX = "fix"
    START = "start"
    """Poll, and approve as many overwrites as the user has seen in a plan."""
    APPROVE = "approve"
    ANSWER = "answer"
    ANSWER_MANY = "answer_many"
    PLAN_UNDO = "plan_undo"
    UNDO = "undo"


def action_of(given: Mapping[str, Any]) -> Action:
    """Return the action that the fields of an input select."""
    if given.get("action") in list(Action):
        return Action(given["action"])
    names_ids = isinstance(given.get("record"), str) and given.keys() & {"side", "id", "ids"}
    return Action.CHECK if names_ids else Action.POLL
