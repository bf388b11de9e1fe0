"""Track lists that lack a document because it failed, was detached, or was ended on purpose.

Invariant: no step treats such a list as empty (`empty_lists.py`). No step treats it as complete
either, unless every missing document ended as the process intended (`whole_list_operations.py`).
"""

from collections.abc import Callable

from molecule.engine.state.frames import NO_DOCUMENT, Scope, Sequence


def mark_missing(
    sequence: Sequence,
    comes_back: Callable[[Scope], bool] = lambda _block: False,
    *,
    is_wanted: bool = False,
) -> None:
    """Mark the sequence's document list, and the lists around it, as lacking a document.

    Marking stops at the first enclosing block for which `comes_back` returns True, because the
    document rejoins the others there. `is_wanted` means that the process ended the document on
    purpose.
    """
    at: Sequence | None = sequence
    while at is not None:
        at.first = NO_DOCUMENT
        at.is_incomplete = at.is_incomplete or not is_wanted
        block = at.parent
        at = block.sequence if isinstance(block, Scope) and not comes_back(block) else None
