"""The `branch` step: send the same documents down several paths in sequence."""

from typing import Final

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import PASSES
from molecule.component.field_changes import FieldChanges
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.model.errors import InvalidConfig

OUTPUT_FIELDS: Final = {
    "take": Field.text(
        "Path whose output continues to the next step. By default, the input documents continue.",
        required=False,
    ),
    "into": Field.text(
        "Document field that receives the output of every path, keyed by path name. A path's "
        "output is a list if it has several documents, and null if it has none.",
        required=False,
    ),
}


@step(
    "branch",
    Spec(
        title="Branch",
        icon="git-branch",
        search_terms=("sequence",),
        summary="Send the same documents down each path, one path at a time.",
        fields=OUTPUT_FIELDS,
        named_paths="paths",
        per="block:paths",
        example=Example(
            config="""
                type: branch
                paths:
                  books: [{id: booked, type: log, message: "booked ${number}"}]
                  mail: [{id: notified, type: log, message: "notified ${buyer}"}]
            """,
        ),
    ),
)
class Branch(CoreCapabilities, standard=True):
    """Runs its paths in sequence. A failure in one path ends the step."""

    data_flow = PASSES
    is_quick = True
    at_once = 1

    def __init__(self, config: Config) -> None:
        self.take = config.optional_text("take")
        self.into = config.optional_text("into")
        if self.take is not None and self.into is not None:
            raise InvalidConfig("take and into: cannot be used together; remove one of them")
        self.wanted = self._path_count = len(config.named)
        if self.take is not None and self.take not in config.named:
            path_names = ", ".join(config.named)
            raise InvalidConfig(
                f"take: there is no path named {self.take}; the paths are {path_names}"
            )

    @property
    def field_changes(self) -> FieldChanges | None:
        """The step itself only routes, if all paths run and none is collected."""
        is_plain = self.into is None and self.wanted == self._path_count
        return FieldChanges(selects=True) if is_plain else None
