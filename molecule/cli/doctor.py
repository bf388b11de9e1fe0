"""The `molecule doctor` command: run health checks through every node and suggest fixes."""

from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Annotated, Any, Final
from urllib.parse import quote

from cyclopts import Parameter

from molecule.cli import doctor_disks, doctor_nodes, doctor_work, looking, output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.finding import Finding
from molecule.cli.looking import Seen
from molecule.cli.options import SHARED, Shared

_LISTS: Final = (
    *("triggers", "processes", "connections", "retention", "upgrade"),
    "deadletters?state=open&limit=1000",
)
_AT_ONCE: Final = 8
_ORDER: Final = {"fault": 0, "note": 1, "ok": 2}
_MARKS: Final = {"fault": "FAULT", "note": "note", "ok": "ok"}


def doctor(
    *,
    no_targets: Annotated[
        bool,
        Parameter(
            help="Skip testing whether each node can reach the target system of each connection."
        ),
    ] = False,
    shared: Shared = SHARED,
) -> int:
    """Check the health of the cluster and suggest a fix for each problem."""
    with shared.cluster() as cluster:
        seen = looking.look(cluster, _LISTS)
        tests: Mapping[str, Sequence[Mapping[str, Any]]] = {}
        # Both steps need workers, which have no lease while there is no leader.
        if seen.leader is not None:
            seen = _with_files(cluster, seen)
            tests = {} if no_targets else _tested(cluster, seen)
    found = examined(seen, tests)
    if shared.output == "table":
        _print(found)
    else:
        output.show({"items": [one._asdict() for one in found]}, form=shared.output)
    return ExitCode.FAILED if any(one.level == "fault" for one in found) else ExitCode.DONE


def examined(seen: Seen, tests: Mapping[str, Sequence[Mapping[str, Any]]]) -> list[Finding]:
    """Run all checks on a snapshot and return the findings, most severe first."""
    found = [
        *doctor_nodes.findings(seen),
        *doctor_disks.findings(seen),
        *doctor_disks.backups(seen),
        *doctor_work.findings(seen, tests),
    ]
    return sorted(found, key=lambda one: _ORDER[one.level])


def _with_files(cluster: Cluster, seen: Seen) -> Seen:
    """Add each environment's process files to the snapshot, for the missing-library check."""
    environments = sorted({one["environment"] for one in seen.items("processes")})
    paths = [f"environments/{quote(name)}/files" for name in environments]
    return replace(seen, cluster={**seen.cluster, **looking.ask(cluster, seen, paths)})


def _tested(cluster: Cluster, seen: Seen) -> dict[str, Sequence[Mapping[str, Any]]]:
    """Test all connections concurrently, because an unreachable target is slow to time out."""

    def test(name: str) -> Sequence[Mapping[str, Any]]:
        call = Call(f"test {name}", "POST", f"/api/v1/connections/{name}/test", body={})
        try:
            found: Sequence[Mapping[str, Any]] = cluster.ask(call).value["items"]
        except Failure:
            return ()  # Another finding reports why the test could not run.
        return found

    names = [f"{one['environment']}/{one['connection']}" for one in seen.items("connections")]
    with ThreadPoolExecutor(_AT_ONCE) as pool:
        return {name: told for name, told in zip(names, pool.map(test, names), strict=True) if told}


def _print(found: Iterable[Finding]) -> None:
    for one in found:
        print(f"{_MARKS[one.level]:<6} {one.about}: {output.visible(one.told)}")
        if one.then:
            print(f"       → {one.then}")
