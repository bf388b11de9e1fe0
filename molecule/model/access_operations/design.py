"""Operations for designing processes.

The responses of `DESIGN` operations are not redacted, because their data comes from the request.
"""

from typing import Any, Final, TypedDict

from molecule.model.operation_scopes import Scope
from molecule.model.operations import SIGNED_IN, ActionOperation, ReadOperation

DESIGN: Final = "process.design"
"""The permission to lint, evaluate and run text that is not deployed."""


class TaskArguments(TypedDict):
    """The environment over which the request's files are laid, and the options of the task."""

    environment: str
    options: dict[str, Any]


def _task(name: str) -> ActionOperation[TaskArguments]:
    return ActionOperation(
        name,
        TaskArguments,
        idempotent=True,
        needs_worker=True,
        permission=DESIGN,
        scope=Scope.FILTERED,
        redact=False,
    )


LIST_COMPONENTS = ReadOperation("components", needs_worker=True, permission=SIGNED_IN, redact=False)
LINT = _task("lint")
EVALUATE = _task("evaluate")
PREVIEW_FILE = _task("preview_file")
