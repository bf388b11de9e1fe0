"""The `molecule support` commands: collect diagnostics without secrets or payloads."""

import io
import json
import tarfile
import time
from collections.abc import Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Annotated, Any, Final

import orjson
from cyclopts import App, Parameter

from molecule import __version__
from molecule.cli import doctor, looking, output, support_parts
from molecule.cli.calls import Cluster
from molecule.cli.failures import Failure
from molecule.cli.looking import Seen
from molecule.cli.options import SHARED, Shared

app = App(name="support", help="Collect diagnostics for a bug report or support request.")

_LISTS: Final = (
    *("nodes", "processes", "triggers", "connections", "retention", "upgrade", "queues"),
    *("cluster/changes", "cluster/postmortems", "bulk-actions", "alerts"),
    *("deadletters?state=open&limit=1000", "executions?limit=200"),
)
_STATES: Final = ("FAILED", "IN_DOUBT", "QUARANTINED", "PENDING", "WAITING")
_TIMELINES_EACH: Final = 5
_LOG_BYTES: Final = 2_000_000
_LOG_LINES: Final = 5_000

Logs = Annotated[
    tuple[Path, ...],
    Parameter(
        name="--log",
        help=(
            "Node log file (JSON lines) on this machine whose last lines are included. "
            "Repeatable. Default: the logs of the `molecule up` cluster."
        ),
    ),
]


@app.command
def bundle(
    *,
    file: Annotated[
        Path | None, Parameter(help="File to write. Default: molecule-support-TIME.tar.gz.")
    ] = None,
    log: Logs = (),
    shared: Shared = SHARED,
) -> None:
    """Write an archive of diagnostics to attach to a bug report.

    The archive contains status, settings, metrics, change history, failover reports, logs and
    timeline metadata. It excludes inputs, results, error messages, keys and credentials.
    """
    place = file or Path(f"molecule-support-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}.tar.gz")
    with shared.cluster() as cluster:
        seen = looking.look(cluster, _LISTS)
        logs = log or tuple(sorted(Path(cluster.context.source).parent.glob("*/log.jsonl")))
        parts = {**dict(_of_cluster(cluster, seen)), **dict(_of_nodes(seen)), **_ends(logs)}
    try:
        _write(place, parts)
    except OSError as error:
        why = error.strerror or str(error)
        raise Failure(f"cannot write {place}", why=why, then="pass a different --file") from None
    output.talk(
        f"collected {len(parts)} files, without payloads or secrets. Review the archive "
        "before you send it:"
    )
    print(place)


def _of_cluster(cluster: Cluster, seen: Seen) -> Iterator[tuple[str, str]]:
    told = replace(seen, cluster=support_parts.without_texts(seen.cluster))
    found = doctor.examined(told, {})
    yield "about.json", _json({"version": __version__, "at_ms": seen.at_ms})
    yield "doctor.txt", "\n".join(f"{one.level}: {one.about}: {one.told}" for one in found)
    for path, view in seen.cluster.items():
        name = path.partition("?")[0].replace("/", "-")
        yield f"cluster/{name}.json", _json(support_parts.reduced(path, view))
    lists = [f"executions?state={state}&limit={_TIMELINES_EACH}" for state in _STATES]
    executions = looking.ask(cluster, seen, lists)
    names = [one["id"] for view in executions.values() for one in view["items"]]
    timelines = looking.ask(cluster, seen, [f"executions/{name}/timeline" for name in names])
    for path, view in timelines.items():
        yield f"timelines/{path.split('/')[1]}.json", _json(support_parts.reduced(path, view))


def _of_nodes(seen: Seen) -> Iterator[tuple[str, str]]:
    for number, node in enumerate(seen.nodes):
        folder = f"nodes/{node.id or number}"
        told = {path.strip("/"): view for path, view in node.answers.items()}
        yield f"{folder}/told.json", _json({"url": node.url, "fault": node.fault, **told})
        yield f"{folder}/metrics.txt", node.metrics.text


def _ends(logs: tuple[Path, ...]) -> dict[str, str]:
    """Return the last lines of each log, without the fields that user processes logged."""
    told = {}
    for place in logs:
        try:
            with place.open("rb") as file:
                file.seek(max(0, place.stat().st_size - _LOG_BYTES))
                lines = file.read().splitlines()[-_LOG_LINES:]
        except OSError as error:
            raise Failure(f"cannot read {place}", why=error.strerror or str(error)) from None
        # `molecule up` has one folder per node, whereas other logs may share a folder.
        name = place.parent.name if place.stem == "log" else place.stem
        while f"logs/{name}.jsonl" in told:
            name += "-more"
        told[f"logs/{name}.jsonl"] = "\n".join(_log_lines(lines))
    return told


def _log_lines(lines: list[bytes]) -> Iterator[str]:
    for line in lines:
        try:
            # `journalctl` and `kubectl logs` may prefix the line with a time and a name.
            fields = orjson.loads(line[max(0, line.find(b"{")) :])
        except orjson.JSONDecodeError:
            continue  # A truncated line, or output of another program.
        if isinstance(fields, dict):
            yield json.dumps(support_parts.log_line(fields))


def _json(value: Mapping[str, Any]) -> str:
    return orjson.dumps(value, option=orjson.OPT_INDENT_2).decode()


def _write(place: Path, parts: Mapping[str, str]) -> None:
    """Write the archive, creating it so that only its owner can read it."""
    place.touch(mode=0o600)
    with tarfile.open(place, "w:gz") as packed:
        for name, text in parts.items():
            content = support_parts.without_secrets(text).encode()
            entry = tarfile.TarInfo(f"molecule-support/{name}")
            entry.size, entry.mtime = len(content), int(time.time())
            packed.addfile(entry, io.BytesIO(content))
