"""The `molecule import boomi` command."""

from dataclasses import asdict
from pathlib import Path
from typing import Annotated

from cyclopts import App, Parameter

from molecule.boomi import repository
from molecule.boomi.export_reader import ExportError, read_export
from molecule.boomi.verification import assessment, report
from molecule.cli.authoring.boomi_execution import boomi_execution
from molecule.cli.client import file_names, output
from molecule.cli.client.failures import Failure
from molecule.component.registry import discover_lazily
from molecule.config import Limits

app = App(name="import", help="Translate another product's integrations into process files.")
app.command(boomi_execution)


@app.command
def boomi(
    path: Annotated[Path, Parameter(help="Exported component XML: a file, folder or zip archive.")],
    *,
    folder: Annotated[
        Path,
        Parameter(
            name=["--folder", "-f"],
            help="Repository folder, created if needed. Default: the current folder.",
        ),
    ] = Path(),
    overwrite: Annotated[bool, Parameter(help="Replace existing files that differ.")] = False,
    form: output.OutputOption = "table",
) -> None:
    """Translate exported Boomi components, and report what needs manual work."""
    try:
        translation = repository.translate(*read_export(path))
    except ExportError as error:
        raise Failure(str(error), why=error.why, hint=error.hint) from None
    assessed = assessment.assess(translation, discover_lazily(), Limits())
    translation.files[repository.REPORT_FILE] = report.render(assessed, translation.entries)
    file_names.check(translation.files)
    files = {folder / name: text.encode() for name, text in sorted(translation.files.items())}
    changed = [
        str(file)
        for file, content in files.items()
        if file.exists() and file.read_bytes() != content
    ]
    if changed and not overwrite:
        raise Failure(
            f"nothing was written, to avoid overwriting {output.pluralize(len(changed), 'file')}",
            why=", ".join(changed[:10]),
            hint="choose another --folder, or pass --overwrite",
        )
    for file, content in files.items():
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content)
    if form != "table":
        output.show(asdict(assessed) | {"files": list(map(str, files))}, form=form)
        return
    print(*files, sep="\n")
    counts = repository.count_shapes(translation.entries)
    output.print_status(f"shapes: {', '.join(f'{n} {status}' for status, n in counts.items())}")
    for line in report.summary(assessed):
        output.print_status(line)
    output.print_status(
        f"read {folder / repository.REPORT_FILE}, then run: molecule process lint {folder}"
    )
