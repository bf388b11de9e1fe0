"""The declaration of what a trigger or a step does to records, from which a process is analysed."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, Protocol, runtime_checkable

from molecule.component.config import Config
from molecule.component.spec import Spec


class Records(Enum):
    """How the results of a step relate to the documents that it receives."""

    KEEPS = auto()
    """Each document has one result."""
    FILTERS = auto()
    """Each document has at most one result."""
    SPLITS = auto()
    """A document may have several results."""
    MERGES = auto()
    """A result may come from several documents."""
    UNKNOWN = auto()


class Extent(Enum):
    """How much of its source's list the output of a trigger or a step holds."""

    WHOLE = auto()
    """Everything that the sender sent, or that the settings select."""
    PART = auto()
    """A page or a batch, whose other rows go to other executions."""
    CHANGES = auto()
    """The rows that earlier executions have not seen."""
    AS_INPUT = auto()
    """The step has no source, and computes its output from its input."""
    UNKNOWN = auto()


@dataclass(frozen=True, slots=True)
class DataFlow:
    """The value of a trigger's or a step's attribute `data_flow`. The defaults promise nothing."""

    extent: Extent = Extent.UNKNOWN
    records: Records = Records.UNKNOWN
    reads: tuple[str, ...] | None = None
    """The settings whose expressions read the input document, if the others read something else."""
    reads_document: bool = True
    """False if the result depends on no fields except those that the expressions name."""
    sets: tuple[str, ...] | None = None
    """The fields that the step sets, if its result keeps the input's other fields."""
    is_list: bool = False
    """True if even a single result is a row of a list, and not the answer about one record."""


@dataclass(frozen=True, slots=True)
class ReturnedColumns:
    """The columns that a write returns, which join its document unless the step sets `output`."""

    names: frozenset[str] | None = None
    """The names that they may have, or None for any."""
    field: str = ""
    """The field of the result that lists the rows, if the result has other data too."""

    def may_have(self, name: str) -> bool:
        """Return whether a column may have this name."""
        return self.names is None or name in self.names


@dataclass(frozen=True, slots=True, kw_only=True)
class WholeLists:
    """What a process that replaces rows needs from a trigger that can deliver its lists whole."""

    from_start: bool
    """Whether a list must include the rows that earlier executions have had."""
    is_required: bool
    """Whether dividing a list that is too long for one execution would certainly lose rows."""
    takes_empty: bool
    """Whether an empty list would clear the old rows, and do nothing else."""
    has_one_target: bool
    """Whether all of the trigger's lists replace the same rows."""


PASSES: Final = DataFlow(Extent.AS_INPUT, Records.KEEPS, reads_document=False, sets=())
FILTERS: Final = DataFlow(Extent.AS_INPUT, Records.FILTERS, reads_document=False, sets=())
CONVERTS: Final = DataFlow(Extent.AS_INPUT, Records.KEEPS)
MERGES: Final = DataFlow(Extent.AS_INPUT, Records.MERGES)
READS_ONE: Final = DataFlow(Extent.WHOLE, Records.KEEPS, reads_document=False)
READS_MANY: Final = DataFlow(Extent.WHOLE, Records.SPLITS, reads_document=False)

_LIST_VERBS: Final = frozenset({"list", "paginate", "fetch", "split", "diff"})


@runtime_checkable
class DeclaresDataFlow(Protocol):
    """A trigger or a step that declares its data flow."""

    @property
    def data_flow(self) -> DataFlow:
        """The declaration for this configuration."""
        ...


def declared_by(component: object) -> DataFlow | None:
    """Return the component's own declaration, if it has one."""
    # An extension may have used the attribute's name for something else.
    declared: object = component.data_flow if isinstance(component, DeclaresDataFlow) else None
    return declared if isinstance(declared, DataFlow) else None


def implied_by(type_: str, spec: Spec, config: Config) -> DataFlow:
    """Return the data flow of a step that declares none."""
    # The effect keys of released extensions depend on this reading of their names.
    is_list = type_.rpartition(".")[2] in _LIST_VERBS
    if spec.over_http and spec.reads_outside:
        extent = Extent.CHANGES if config.has("paginate_cursor") else Extent.WHOLE
        return DataFlow(extent, is_list=is_list)
    return DataFlow(is_list=is_list)
