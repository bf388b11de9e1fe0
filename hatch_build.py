"""Add the console and the manual to a wheel or source distribution."""

import inspect
import os
import runpy
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

_SKIP_VARIABLE = "MOLECULE_SKIP_CONSOLE"
# Importing the module would import its packages, whose dependencies are not installed yet.
_console = runpy.run_path(str(Path(__file__).parent / "molecule/cli/console/build.py"))


class ConsoleBuildHook(BuildHookInterface):
    """Builds the console if it is missing or outdated. Editable installs build it on first use."""

    def dependencies(self) -> list[str]:
        """Request Node.js from PyPI if the build needs it."""
        # Hatchling does not pass the kind of build to this method.
        callers = {frame.function for frame in inspect.stack(0)}
        if "get_requires_for_build_editable" in callers or not _needs_build():
            return []
        return [] if _console["has_system_node"]() else [_console["NODE_PACKAGE"]]

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Build the console, and include its files although git ignores them."""
        if version == "editable":
            return
        build_data["artifacts"].append("/molecule/api/console/dist")
        package = "molecule/" if self.target_name == "wheel" else ""
        for page in Path(self.root).glob("docs/**/*.md"):
            build_data["force_include"][str(page)] = f"{package}{page.relative_to(self.root)}"
        if not _needs_build():
            return
        try:
            _console["build"]()
        except _console["BuildError"] as error:
            self.app.abort(
                f"cannot build the console: {error}\nCheck that the npm registry is reachable, "
                f"or set {_SKIP_VARIABLE}=1 to install Molecule without the console."
            )


def _needs_build() -> bool:
    return not os.environ.get(_SKIP_VARIABLE) and _console["needs_build"]()
