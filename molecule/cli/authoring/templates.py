"""The `molecule process template` command: copy a flow of several processes into a repository.

Invariant: nothing is written unless every choice is valid, and no existing file is replaced by one
of the template's.
"""

from collections.abc import Mapping, Sequence
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Annotated, Final, Literal

from cyclopts import Parameter

from molecule.cli.authoring.connectors import add
from molecule.cli.authoring.scaffold import NewFolder, refuse_existing, write_new_files
from molecule.cli.client.failures import ExitCode, Failure
from molecule.design import order_to_cash
from molecule.design.order_to_cash import Part
from molecule.model.errors import InvalidConfig

_ENVIRONMENT: Final = "dev"


def copy_template(
    name: Annotated[Literal["order-to-cash"], Parameter(help="Name of the template.")],
    *,
    shop: Annotated[str, Parameter(help="The shop. Omit it to list the choices.")] = "",
    erp: Annotated[str, Parameter(help="The ERP. Omit it to list the choices.")] = "",
    set_: Annotated[
        tuple[str, ...],
        Parameter(name="--set", help="Answer a question, as APPLICATION.NAME=VALUE."),
    ] = (),
    first_day: Annotated[
        date | None,
        Parameter(help="Older orders stay in the shop. Write YYYY-MM-DD. Default: today in UTC."),
    ] = None,
    folder: NewFolder = Path(),
) -> None:
    """Copy a template's processes, tables, profiles and connections into a repository."""
    if not (shop and erp):
        options = (f"--{x} {'|'.join(order_to_cash.names(x))}" for x in order_to_cash.ROLES)
        hint = f"add {' '.join(options)}"
        raise Failure(f"{name} needs a shop and an ERP", hint=hint, code=ExitCode.WRONG_USAGE)
    try:
        parts = order_to_cash.part("shop", shop), order_to_cash.part("erp", erp)
        additions, values = _ask(parts, add.parse_answers(set_), folder)
        rendered = order_to_cash.render(
            parts,
            environment=_ENVIRONMENT,
            first_day=first_day or datetime.now(UTC).date(),
            values=values,
            rows={},
        )
    except InvalidConfig as error:
        raise Failure(error.message, code=ExitCode.WRONG_USAGE) from None
    settings = ""
    if any((folder / "environments").glob("*.y*ml")):
        settings = rendered.pop(f"environments/{_ENVIRONMENT}.yaml").partition("\n")[2]
    files = {folder / path: text for path, text in rendered.items()}
    refuse_existing(files, hint="choose another folder with --folder")
    write_new_files(files)
    for addition in additions:
        addition.write()
    if settings:
        print(f"\nAdd these settings to each file in {folder / 'environments'}:\n\n{settings}")
    _print_next_steps(parts, additions, folder)


def _ask(
    parts: Sequence[Part], given: Mapping[str, str], folder: Path
) -> tuple[list[add.Addition], dict[str, str]]:
    """Return each application's profile and connection, and the template's own values."""
    prefixes = tuple(f"{part.name}." for part in parts)
    if foreign := [key for key in given if not key.startswith(prefixes)]:
        raise InvalidConfig(f"--set {foreign[0]}: start the name with {' or '.join(prefixes)}")
    additions = []
    values: dict[str, str] = {}
    for part, prefix in zip(parts, prefixes, strict=True):
        answers = {k.removeprefix(prefix): v for k, v in given.items() if k.startswith(prefix)}
        own = {key: answers.pop(key) for key in part.values if key in answers}
        additions.append(add.prepare(part.name, answers, folder=folder, prefix=prefix))
        values |= add.completed(part.values, own, asker="the template", prefix=prefix)
    return additions, values


def _print_next_steps(
    parts: Sequence[Part], additions: Sequence[add.Addition], folder: Path
) -> None:
    titles = [each.title for each in additions]
    tasks = []
    for part, addition in zip(parts, additions, strict=True):
        own = filter(None, (part.note, *addition.tasks()))
        tasks.append("\n     ".join((f"{addition.title}:", *own)))
    for table in parts[0].tables:
        columns = [part.tables[table] for part in parts]
        example = ",".join(str(column["example"]) for column in columns)
        meanings = (f"{x}: {y['description']}" for x, y in zip(titles, columns, strict=True))
        task = f"Add rows such as `{example}` to {folder / 'tables' / table}.csv."
        tasks.append("\n     ".join((task, *meanings)))
    tasks.append(f"Deploy with `molecule apply -f {folder} --environment {_ENVIRONMENT}`.")
    add.print_tasks(tasks)
    for addition in additions:
        addition.print_maturity()
    print(f"\nThe first run overwrites the prices and stock in {titles[0]} with {titles[1]}'s.")
