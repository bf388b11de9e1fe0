"""The options with which `apply` and `process promote` settle conflicts."""

from dataclasses import dataclass
from typing import Annotated, Any, Final, Literal

from cyclopts import Parameter

from molecule.cli.client.failures import ExitCode, Failure


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class ConflictOptions:
    """Options for the parts that others have changed in the environment."""

    on_conflict: Literal["mine", "theirs"] | None = None
    """The side that wins where both changed the same part. By default, nothing is deployed."""
    mine: Annotated[tuple[str, ...], Parameter(negative=())] = ()
    """ID of a conflict that your change wins. Can be repeated."""
    theirs: Annotated[tuple[str, ...], Parameter(negative=())] = ()
    """ID of a conflict that the environment's change wins. Can be repeated."""
    merge: bool = False
    """Keep the changes that others made in the environment. This is the default."""
    overwrite: bool = False
    """Discard the changes that others made in the environment, instead of keeping them."""

    def body(self) -> dict[str, Any]:
        """Return the request's fields. Unused ones are omitted."""
        if both := set(self.mine) & set(self.theirs):
            raise Failure(
                f"conflict {min(both)} is given to both --mine and --theirs",
                hint="choose one side",
                code=ExitCode.WRONG_USAGE,
            )
        if self.merge and self.overwrite:
            raise Failure(
                "--merge contradicts --overwrite",
                hint="pass one of them",
                code=ExitCode.WRONG_USAGE,
            )
        choices = dict.fromkeys(self.mine, "mine") | dict.fromkeys(self.theirs, "theirs")
        fields = {"on_conflict": self.on_conflict, "choices": choices, "overwrite": self.overwrite}
        return {name: value for name, value in fields.items() if value}


UNSETTLED: Final = ConflictOptions()
