"""Define the policies that a site can choose by name.

A site stores a policy's entries and not its name, so a later release cannot widen its choice.
"""

from dataclasses import dataclass
from typing import Final, Literal, get_args

from molecule.model.settings.hybrid_settings import Allowed, Shared

PolicyName = Literal["monitor", "standard", "operate", "develop", "full"]


@dataclass(frozen=True, slots=True)
class NamedPolicy:
    """The values of the settings that a name stands for."""

    summary: str
    share: tuple[Shared, ...] = ()
    allow: tuple[Allowed, ...] = ()
    allow_control: bool = True


POLICIES: Final[dict[PolicyName, NamedPolicy]] = {
    "monitor": NamedPolicy("deploy, and see metadata", allow_control=False),
    "standard": NamedPolicy("also retry, cancel, pause and repair (the default)"),
    "operate": NamedPolicy("also run now, and operate triggers and queues", allow=("operate",)),
    "develop": NamedPolicy(
        "also test connections and run steps, seeing column names but no values",
        share=("structure",),
        allow=("operate", "design"),
    ),
    "full": NamedPolicy(
        "also see and erase all data, and administer and upgrade the site",
        share=get_args(Shared),
        allow=get_args(Allowed),
    ),
}
