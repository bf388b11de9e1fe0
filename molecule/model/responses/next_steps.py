"""The part of a response that says what to do about a failure."""

from typing import Literal, NotRequired, TypedDict

from molecule.model.responses.sensitivity import (
    BusinessKey,
    ErrorColumn,
    ErrorKey,
    ErrorLocation,
    ErrorText,
    Metadata,
)

NextStepKind = Literal[
    "credential", "connection", "table", "key_table", "value", "step", "environment", "file"
]


class LocationParts(TypedDict):
    """The parts of a failure's location. `field` is a setting of the step."""

    field: NotRequired[ErrorText[str]]
    key: NotRequired[ErrorKey[str]]
    position: NotRequired[ErrorKey[str]]
    file: NotRequired[ErrorKey[str]]
    row: NotRequired[ErrorText[str]]
    record: NotRequired[ErrorText[str]]
    column: NotRequired[ErrorColumn[str]]


class NextStep(TypedDict):
    """What to do about a failure. Empty strings mean not known or not applicable.

    `name` is the credential, connection, table or step to change, and `link` is the path of its
    page in the console. `location` identifies the data, such as a file, row and column, or a key.
    For a refused `file`, `name` is the digest with which a rewind of the trigger reads it again.
    """

    kind: Metadata[NextStepKind]
    name: Metadata[str]
    text: Metadata[str]
    location: ErrorLocation[str]
    location_parts: NotRequired[LocationParts]
    link: Metadata[str]
    command: Metadata[str]
    record: NotRequired[BusinessKey[str]]
