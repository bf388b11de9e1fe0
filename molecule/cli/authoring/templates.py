"""The `molecule process template` command: copy a flow of several processes into a repository.

Invariant: existing files are never modified.
"""

from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated, Final, Literal

from cyclopts import Parameter

from molecule.cli.authoring.scaffold import write_new_file
from molecule.cli.client import output
from molecule.cli.client.failures import Failure

_TEMPLATES: Final = Path(__file__).parents[2] / "templates"
_ENVIRONMENT: Final = Path("environments/dev.yaml")


def copy_template(
    name: Annotated[Literal["order-to-cash"], Parameter(help="Name of the template.")],
    *,
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder, created if needed. Default: the current folder.",
        ),
    ] = Path(),
) -> None:
    """Copy a template's processes, tables and settings into a repository."""
    source, today = _TEMPLATES / name, datetime.now(UTC).date().isoformat()
    files = {
        folder / path.relative_to(source): path.read_text(encoding="utf-8").replace("TODAY", today)
        for path in sorted(source.rglob("*.*"))
    }
    has_environment = any((folder / "environments").glob("*.y*ml"))
    settings = files.pop(folder / _ENVIRONMENT).partition("\n")[2] if has_environment else ""
    if existing := [str(path) for path in files if path.exists()]:
        raise Failure(
            f"nothing was written, to avoid overwriting {', '.join(existing)}",
            hint="choose another folder with --folder",
        )
    for path, text in files.items():
        write_new_file(path, text)
        print(path)
    if settings:
        print(f"\nAdd these settings to each file in {folder / 'environments'}:\n\n{settings}")
    output.print_status(
        "next, run `molecule connector add woocommerce` and `molecule connector add odoo`, and "
        "enter your taxes and payment methods in tables/"
    )
