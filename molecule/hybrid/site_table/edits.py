"""Compare edited rows with an environment's settings, and return the changes or the errors."""

import copy
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.definition.syntax.findings import did_you_mean
from molecule.hybrid.site_table import cell_text
from molecule.hybrid.site_table.columns import ABSENT, Column, Columns, shown
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.site_cells import CellProblem
from molecule.model.schemas.hybrid.site_table import CellType
from molecule.model.types.exact_number import ExactNumber

_SECRET: Final = "(secret)"  # noqa: S105 - shown in place of a secret
_MASK: Final = re.compile(rf"[*•●∙·]+|{re.escape(_SECRET)}", re.IGNORECASE)


class Row(NamedTuple):
    """The edited cells of a site. `number` is None unless they come from a file."""

    number: int | None
    site: str
    cells: Mapping[str, str | None]


@dataclass(frozen=True, slots=True)
class Change:
    """A cell with its old and its new value, either of which may be `ABSENT`."""

    site: str
    column: Column
    was: Any
    becomes: Any = field(repr=False)

    def view(self, columns: Columns) -> dict[str, Any]:
        """Return a `SiteCellChange`."""
        was, becomes = shown(self.was), shown(self.becomes)
        if self.column.kind == "credential":
            becomes = becomes and _SECRET
        shared = shown(columns.shared(self.column))
        place = {"site": self.site, "column": self.column.key}
        return {**place, "was": was, "becomes": becomes, "shared": shared}


@dataclass(slots=True)
class Edit:
    """The result of a comparison. Nothing may be applied if it has problems."""

    settings: list[Change] = field(default_factory=list)
    credentials: list[Change] = field(default_factory=list)
    problems: list[CellProblem] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    rows: dict[str, int | None] = field(default_factory=dict)
    """The number of each site's row."""

    def overrides(self, columns: Columns) -> dict[str, dict[str, Any]]:
        """Return all overrides of each changed site. They are empty if none remain."""
        sites = {change.site for change in self.settings}
        result = {site: copy.deepcopy(dict(columns.sites.get(site, {}))) for site in sorted(sites)}
        for change in self.settings:
            own, column = result[change.site], change.column
            path = [f"{column.kind}s", *filter(None, [column.connection]), column.name]
            _assign(own, path, change.becomes)
        return result


def _assign(parent: dict[str, Any], path: Sequence[str], value: Any) -> None:
    key, *rest = path
    if rest:
        _assign(parent.setdefault(key, {}), rest, value)
        if not parent[key]:
            del parent[key]
    elif value is ABSENT:
        del parent[key]
    else:
        parent[key] = value


def compare(
    rows: Sequence[Row],
    columns: Columns,
    *,
    sites: Collection[str],
    own_credentials: Collection[tuple[str, str]],
) -> Edit:
    """Return what the rows change. `own_credentials` has pairs of a site and a name."""
    edit = Edit()
    found = _find_columns(rows, columns, edit)
    new_types = {
        column: cell_text.type_of_new(row.cells.get(key) or "" for row in rows)
        for key, column in found.items()
        if columns.type_of(column) is None
    }
    for row in rows:
        site = row.site if row.site in columns.sites else row.site.lower()
        if message := _site_problem(site, edit, {*sites, *columns.sites}):
            edit.problems.append(CellProblem(row.number, site[:64], "", message))
            continue
        edit.rows[site] = row.number
        for key in filter(found.__contains__, row.cells):
            column, text, is_from_sheet = found[key], row.cells[key], row.number is not None
            try:
                if column.kind == "credential":
                    was = _SECRET if (site, column.name) in own_credentials else ABSENT
                    becomes = _credential(text, was, is_from_sheet=is_from_sheet)
                else:
                    was = column.value_in(columns.sites.get(site, {}))
                    type_ = columns.type_of(column, site) or new_types[column]
                    becomes = _setting(text or "", was, type_, is_from_sheet=is_from_sheet)
                if becomes is not was and becomes is not ABSENT and site not in sites:
                    raise InvalidInput(
                        "the hub has no such site, so its overrides can only be removed"
                    )
            except InvalidInput as error:
                edit.problems.append(CellProblem(row.number, site, column.key, error.message))
                continue
            if becomes is not was:
                changes = edit.credentials if column.kind == "credential" else edit.settings
                changes.append(Change(site, column, was, becomes))
    changed = {change.column for change in edit.settings}
    edit.warnings += (
        f"{column.key} is a new value of type {type_}; check its spelling"
        for column, type_ in new_types.items()
        if column in changed
    )
    return edit


def _find_columns(rows: Sequence[Row], columns: Columns, edit: Edit) -> dict[str, Column]:
    found: dict[str, Column] = {}
    for key in dict.fromkeys(key for row in rows for key in row.cells):
        try:
            column = columns.find(key)
        except InvalidInput as error:
            edit.problems.append(CellProblem(None, "", key[:200], error.message))
            continue
        if column in found.values():
            message = f"{column.key} appears twice; delete one of the columns"
            edit.problems.append(CellProblem(None, "", key, message))
        found[key] = column
    return found


def _site_problem(site: str, edit: Edit, known: Collection[str]) -> str:
    if not site:
        return "the row names no site"
    if site == HUB:
        return "the hub uses the shared settings, and cannot have overrides"
    if site in edit.rows:
        return f"the site is also in row {edit.rows[site] or 'above'}; keep only one of them"
    if site not in known:
        hint = did_you_mean(site, known)
        hint = f"{hint} Otherwise, " if hint.endswith("?") else ""
        return f"the hub has no such site; {hint}add it with `molecule site add` first"
    return ""


def _credential(text: str | None, was: Any, *, is_from_sheet: bool) -> Any:
    if text is None:
        return ABSENT
    if _MASK.fullmatch(text.strip()):
        raise InvalidInput(
            "this is a placeholder for a secret; enter the secret itself, or leave the cell empty "
            "to keep the value"
        )
    return cell_text.parse_secret(text, is_from_sheet=is_from_sheet) if text.strip() else was


def _setting(text: str, was: Any, type_: CellType, *, is_from_sheet: bool) -> Any:
    """Return the cell's value, which is `was` itself if it is unchanged."""
    if was is not ABSENT and cell_text.is_same(text, was):
        return was
    if not text.strip():
        return ABSENT
    value = cell_text.parse(text, type_, present=was, is_from_sheet=is_from_sheet)
    if isinstance(value, ExactNumber) and not value.is_integer:
        raise InvalidInput("the number has too many digits; for text, write ' before it")
    is_same = was is not ABSENT and lossless_json.dumps(value) == lossless_json.dumps(was)
    return was if is_same else value


def next_apply(environment: str) -> str:
    """Describe what the next `apply` from files does with the edits of the table."""
    return (
        "The next `molecule apply` from files keeps these edits. It stops if the files change the "
        "same setting, and --overwrite discards the edits. "
        f"`molecule export --environment {environment} -f FOLDER` writes them to files."
    )
