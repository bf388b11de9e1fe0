"""The classes of steps and of their stores, which capabilities declare."""

from enum import Enum, auto


class Purpose(Enum):
    """The reason why a process has a step."""

    TRANSFORM = auto()
    """It computes fields, properties or an order from expressions."""
    CONVERT = auto()
    """It computes its result in a way that the analysis cannot follow."""
    SELECT = auto()
    """It chooses the documents that continue, or their path."""
    CHECK = auto()
    """It rejects documents."""
    MATCH = auto()
    """It adds the fields of `set` from the row that `by` finds."""
    UNPACK = auto()
    """It outputs the records inside a document."""
    PACK = auto()
    """It puts records into one document."""
    SUMMARISE = auto()
    """It computes totals for groups of records."""
    REPORT = auto()
    """It informs an operator, which delivers no record."""
    LOOK_UP = auto()
    """It gets outside data about a record, and starts no new list."""
    REQUEST = auto()
    """It sends one request, which may read or write, and outputs one response."""
    HOUSEKEEPING = auto()
    """It changes outside state that is no record's target, as archiving an input file does."""
    OTHER = auto()


class Store(Enum):
    """A place outside the document's value in which steps keep data."""

    PROPERTIES = auto()
    VARIABLES = auto()
    """For these two, the setting `set` has the expression of each name."""
    EXECUTION_CACHE = auto()
    WORKER_CACHE = auto()
    """For these two, the setting `cache` has the name."""
    KEY_TABLE = auto()
    """The settings `table` and `key` name the row."""


class TransactionRole(Enum):
    """How an operation relates to a database transaction around it."""

    SEPARATE = auto()
    """It cannot be part of one."""
    JOINS = auto()
