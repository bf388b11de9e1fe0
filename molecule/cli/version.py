"""The `molecule version` command."""

import platform
from typing import Annotated

from cyclopts import Parameter

from molecule import __version__
from molecule.cli import output
from molecule.cli.output import Form


def version(
    *,
    form: Annotated[
        Form,
        Parameter(name=["--output", "-o"], help="Output format: table (default), json or yaml."),
    ] = "table",
) -> None:
    """Show the Molecule and Python versions."""
    told = {"molecule": __version__, "python": platform.python_version()}
    output.show(told, form=form)
