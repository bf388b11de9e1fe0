"""Render the files of the order-to-cash template for a shop and an ERP.

Each application has a folder, `shop/NAME` or `erp/NAME`, that is named after its profile.
"""

import csv
import io
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path
from typing import Any, Final, Literal

from molecule.component.conversions import plain_yaml
from molecule.definition.imported import file_writer, profile_connection
from molecule.model.errors import InvalidConfig

type Role = Literal["shop", "erp"]

ROLES: Final[tuple[Role, ...]] = ("shop", "erp")
_ROOT: Final = Path(__file__).parents[1] / "templates" / "order-to-cash"
_FLOW: Final = _ROOT / "flow"
_SETUP: Final = "setup.yaml"
_OWNER: Final = "you@example.com"


@dataclass(frozen=True, slots=True)
class Part:
    """An application's folder, and the content of its `setup.yaml`."""

    folder: Path
    note: str
    values: Mapping[str, Mapping[str, Any]]
    """A question for each environment value that the folder's processes read."""
    tables: Mapping[str, Mapping[str, Any]]
    """The `description`, the `example` and optionally the `list` steps of its column, by table."""

    @property
    def name(self) -> str:
        """The name of the application's profile and connection."""
        return self.folder.name


def names(role: Role) -> list[str]:
    """Return the applications that can have a role."""
    return sorted(path.parent.name for path in (_ROOT / role).glob(f"*/{_SETUP}"))


def part(role: Role, name: str) -> Part:
    """Return an application's part. Raises `InvalidConfig` if it has none in this role."""
    if name not in (known := names(role)):
        problem = f"the template does not support {name}" if name else "it is required"
        raise InvalidConfig(f"{role}: {problem}; choose one of {', '.join(known)}")
    folder = _ROOT / role / name
    setup = plain_yaml.load((folder / _SETUP).read_text(encoding="utf-8"))
    return Part(folder, setup.get("note", ""), setup.get("values", {}), setup["tables"])


def processes() -> list[str]:
    """Return the processes that have a schedule. They call all the others."""
    return sorted(path.stem for path in _FLOW.glob("*.yaml"))


def render(
    parts: Sequence[Part],
    *,
    environment: str,
    first_day: date,
    values: Mapping[str, str],
    rows: Mapping[str, Sequence[Sequence[str]]],
    owner: str = "",
) -> dict[str, str]:
    """Return all files by path, except the applications' profiles and connections.

    Raises `InvalidConfig` for a missing or unknown value, and for an unknown table.
    """
    files = {}
    for folder in (_FLOW, *(each.folder for each in parts)):
        targets = {".yaml": f"processes/{folder.name}", ".jsonata": "functions", ".csv": "tables"}
        for path in sorted(folder.iterdir()):
            if path.name != _SETUP and path.suffix in targets:
                files[f"{targets[path.suffix]}/{path.name}"] = path.read_text(encoding="utf-8")
    if owner:
        line = f"owner: {file_writer.flow(owner)}"
        files = {path: text.replace(f"owner: {_OWNER}", line) for path, text in files.items()}
    for table, pairs in rows.items():
        if (table_path := f"tables/{table}.csv") not in files:
            raise InvalidConfig(f"the template has no table {table}")
        files[table_path] += _as_csv(pairs)
    settings = {
        "environment": environment,
        "values": {"first_order_day": first_day.isoformat(), **_checked(parts, values)},
        "triggers": dict.fromkeys(processes(), True),
    }
    return files | {f"environments/{environment}.yaml": file_writer.to_yaml(settings)}


def _checked(parts: Sequence[Part], values: Mapping[str, str]) -> dict[str, str]:
    questions = {name: question for each in parts for name, question in each.values.items()}
    if unknown := sorted(values.keys() - questions.keys()):
        raise InvalidConfig(f"the template does not ask for {unknown[0]}")
    return {
        name: profile_connection.checked_answer(name, question, values.get(name))
        for name, question in questions.items()
    }


def _as_csv(rows: Sequence[Sequence[str]]) -> str:
    text = io.StringIO()
    csv.writer(text, lineterminator="\n").writerows(rows)
    return text.getvalue()
