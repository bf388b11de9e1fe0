"""The declarations of how a component treats its step's list as a whole."""

from collections.abc import Mapping


class ListTraits:
    """Base class of the components that change one of these defaults."""

    writes_jointly: bool = False
    """One request writes all documents of the step; see `JointOperation`."""
    runs_when_empty: bool = False
    """The step runs even without documents, because its list replaces the target's rows."""
    needs_all_rows: bool = False
    """The step is a replacement that no row may miss, even after a handled error."""
    accepts_lost_rows: bool = False
    """The user allows such a replacement although rows were set aside before it."""
    applies_changes: bool = False
    """The step can replace, update and delete the rows of a replicated table; see `Write`."""
    carries_state: bool = False
    """The result for a document depends on the earlier ones, so a redrive needs their state."""
    reads_batches: bool = False
    """The operation can read a long list in batches, through `CallContext.list_builder`."""
    needs_date_order: bool = False
    """The operation uses `CallContext.day_first_fields`."""
    copied_fields: Mapping[str, str] | None = None
    """The input field of each value that it sends unchanged. None if it sends the documents."""


def traits_of(component: object) -> ListTraits:
    """Return the declarations of a component."""
    if isinstance(component, ListTraits):
        return component
    # An extension sets the released attributes without this base class.
    traits = ListTraits()
    traits.writes_jointly = bool(getattr(component, "writes_jointly", False))
    traits.runs_when_empty = bool(getattr(component, "runs_when_empty", False))
    traits.carries_state = bool(getattr(component, "carries_state", False))
    traits.reads_batches = bool(getattr(component, "reads_batches", False))
    return traits
