"""Describe what to deploy and run, independently of the code that runs it."""

import json
from dataclasses import dataclass, field
from typing import Any, Literal

Outcome = dict[str, Any]
"""The aspects of a finished job: `state`, `result`, `requests`, `table NAME` and `file PATH`.

Tables and files are present only if the job changed them. `error` explains a failure, and is not
compared because messages may be reworded.
"""


@dataclass(frozen=True)
class Job:
    """One execution of a process."""

    name: str
    process: str
    documents: list[Any] = field(default_factory=lambda: [{}])
    start: Literal["submit", "fire", "request"] = "submit"
    request: tuple[str, str] = ("", "")
    """The method and path for the process's listener."""
    signals: list[dict[str, Any]] = field(default_factory=list)
    tables: str = "%"
    """A `LIKE` pattern for the tables that the job can change."""
    starts: str = ""
    """A process whose trigger reacts to the job."""


@dataclass
class Workload:
    """A repository without its environment, the initial data, and jobs that run in order."""

    name: str
    files: dict[str, str] = field(default_factory=dict)
    connectors: dict[str, str] = field(default_factory=dict)
    """The connector of each connection."""
    sql: dict[str, str] = field(default_factory=dict)
    """The script that prepares each database connection."""
    folder: dict[str, bytes] = field(default_factory=dict)
    values: dict[str, Any] = field(default_factory=dict)
    jobs: list[Job] = field(default_factory=list)

    def add_connection(self, name: str, connector: str) -> None:
        self.connectors[name] = connector
        content = {"connection": name, "connector": connector}
        self.files[f"connections/{name}.yaml"] = json.dumps(content)

    def add_process(self, name: str, **fields: object) -> None:
        content = {"molecule": 2, "process": name, "trigger": {"type": "manual"}, **fields}
        self.files[f"processes/{name}.yaml"] = json.dumps(content, ensure_ascii=False)


def sql_literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"
