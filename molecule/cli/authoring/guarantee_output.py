"""Format the guarantees of processes, for `apply`, its plan and `process show`."""

import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from molecule.cli.client import output
from molecule.cli.client.failures import Failure
from molecule.client import routes
from molecule.model.runtime.versions.guarantee_lines import TITLES

if TYPE_CHECKING:
    from molecule.cli.client.api_client import ClusterClient
    from molecule.model.responses.processes import ProcessShape

_PROCESSES_MAX: Final = 10
"""A deployment of more processes gets a summary."""
_KINDS_MAX: Final = 10
_NAMES_MAX: Final = 3
_WIDTH: Final = 100
_TITLE_WIDTH: Final = max(map(len, TITLES.values())) + 2

_Line = Mapping[str, Any]


def of_deployment(processes: Sequence[Mapping[str, Any]]) -> Iterator[str]:
    """Yield the text about the processes whose guarantees a deployment sets or changes."""
    changed = {one["process"]: one["guarantees"] for one in processes if one.get("guarantees")}
    if len(changed) > _PROCESSES_MAX:
        yield from _summary(changed)
        return
    for process, lines in changed.items():
        yield from _section(process, lines)


def of_active_versions(cluster: "ClusterClient", described: "ProcessShape") -> Iterator[str]:
    """Yield the text about each active version that the caller may read."""
    process = described["process"]
    environments: dict[str, dict[str, None]] = {}
    for one in described["deployments"]:
        if not one.get("deleted_at_ms"):
            environments.setdefault(one["version"], {})[one["environment"]] = None
    for version, names in environments.items():
        subject = f"{process} in {', '.join(names)}"
        call = routes.GET_VERSION.request(f"read the version of {subject}", process, version)
        try:
            lines = cluster.request(call).value.get("guarantees")
        except Failure as failure:  # The caller may lack `version.read`, or only a site has it.
            output.print_status(f"guarantees are not shown: {failure}")
            continue
        if lines:
            yield from _section(subject, lines)


def _section(subject: str, lines: Sequence[_Line]) -> Iterator[str]:
    yield f"\nguarantees of {subject}:"
    for line in lines:
        steps = f"{_some(line['steps'])}: " if line["steps"] else ""
        yield _row(TITLES.get(line["topic"], ""), f"{steps}{line['text']} {line['fix']}")


def _summary(changed: Mapping[str, Sequence[_Line]]) -> Iterator[str]:
    """Yield how many processes have each protection, and the most common gaps."""
    yield f"\nguarantees of {len(changed):,} processes (`--output json` has those of each):"
    for topic, what in (
        ("once", "that take effect once per record or per run"),
        ("order", "that keep their order"),
    ):
        count = sum(any(line["topic"] == topic for line in lines) for lines in changed.values())
        if count:
            yield _row(TITLES[topic], f"{count:,} with writes {what}.")
    gaps: dict[str, list[str]] = {}
    for process, lines in changed.items():
        for line in (line for line in lines if line["topic"] == "unprotected"):
            gaps.setdefault(f"{line['text']} {line['fix']}", []).append(process)
    common = sorted(gaps, key=lambda text: -len(gaps[text]))
    for text in common[:_KINDS_MAX]:
        yield _row(TITLES["unprotected"], f"{_some(gaps[text])}: {text}")
    if others := sorted({process for text in common[_KINDS_MAX:] for process in gaps[text]}):
        yield _row(TITLES["unprotected"], f"{_some(others)}: `--output json` lists further gaps.")


def _some(names: Sequence[str]) -> str:
    if len(names) <= _NAMES_MAX + 1:
        return ", ".join(names)
    return f"{', '.join(names[:_NAMES_MAX])} and {len(names) - _NAMES_MAX:,} more"


def _row(title: str, text: str) -> str:
    start = f"  {title:<{_TITLE_WIDTH}}"
    return textwrap.fill(
        output.escape_control_characters(text.strip()),
        _WIDTH,
        initial_indent=start,
        subsequent_indent=" " * len(start),
        break_long_words=False,
        break_on_hyphens=False,
    )
