"""The types that belong to the language's syntax.

The parser writes them for implicit steps and triggers, or looks for them in YAML from which no
component has been built yet. Everything else reads the declarations of components.
"""

from typing import Final

DEFAULT_TRIGGER: Final = "manual"
CALLED_TRIGGER: Final = "called"
CALL: Final = "call"
RAISE: Final = "raise"
ROUTE: Final = "route"
VALIDATE: Final = "validate"
LOAD_VARIABLES: Final = "table.get"
SAVE_VARIABLES: Final = "table.put"
SCRIPT: Final = "script"
NO_DEDUP: Final = "none"
"""The `dedup` of a trigger whose input has no key."""
