"""A pause that ends when a user makes a decision."""

from dataclasses import dataclass
from typing import Final

from molecule.component.contract import Pause

SUBMITTER: Final = "submitter"
"""Stands for the caller who submitted the execution, in a list of approvers."""


@dataclass(frozen=True, slots=True)
class Question(Pause):
    """A step result that suspends a document until an approver picks one of `choices`.

    The decision is applied to the document according to the step's `output`. `show` is a serialized
    JSON object that is displayed to the approver. On timeout, `on_timeout` is used as the choice;
    if it is empty, the document fails.
    """

    choices: tuple[str, ...] = ()
    show: str = "{}"
    on_timeout: str = ""
    notify: str = ""
    """The notification route that announces the pending approval; empty for no notification."""
    approvers: tuple[str, ...] = ()
    """The subjects who may decide; empty for every caller with the permission to decide."""
    excluded: tuple[str, ...] = ()
    """The subjects who may not decide, even if `approvers` includes them."""
    record: str = ""
    """The correlation id that all executions share, if the step has `ask_once_per`."""
    text: str = ""
    """The question in the author's words. Notifications contain it."""
    notify_values: tuple[str, ...] = ()
    """The names in `show` whose values notifications may contain."""
    sent: str = ""
    """With `record`, the digest of the values that later steps send, which the engine adds."""


@dataclass(frozen=True, slots=True)
class Decision:
    """The decision that was made on an approval."""

    choice: str
    by: str
    at_ms: int
