"""The `molecule cluster` commands: cluster status, membership, backup and recovery."""

from collections.abc import Sequence
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli import generations, operations, output
from molecule.cli.calls import Call
from molecule.cli.node import COLUMNS
from molecule.cli.options import SHARED, ExpiredOk, Shared, milliseconds
from molecule.cli.postmortem import postmortem
from molecule.model.instants import shown

_OF_FILES: Final = (
    (
        "inspect",
        "molecule.cli.offline:inspect",
        "Summarize the contents of a voter's data directory.",
    ),
    (
        "verify-backup",
        "molecule.cli.offline:verify_backup",
        (
            "Verify that a backup can be restored.\n\n"
            "The backup is restored into a temporary directory, which is then deleted."
        ),
    ),
    (
        "restore",
        "molecule.cli.offline:restore",
        (
            "Restore a backup into an empty data directory.\n\n"
            "The node then starts a new cluster in which all restored work is held until you "
            "release it. FILE is either the path of a backup stored next to its archived log, "
            "or the name of a backup in the location given by the `backup` setting."
        ),
    ),
    (
        "recover",
        "molecule.cli.offline:recover",
        (
            "Rebuild the cluster from one surviving voter.\n\n"
            "Use this only as a last resort: acknowledged writes that the survivor did not "
            "receive are lost."
        ),
    ),
    (
        "create",
        "molecule.cli.cluster_files:create",
        (
            "Generate the files for a new multi-machine cluster.\n\n"
            "FOLDER gets one subfolder per node, to copy to that node's machine. Keep its "
            "other files, which include the CA key and the admin token, off the nodes."
        ),
    ),
    (
        "join",
        "molecule.cli.cluster_files:join",
        (
            "Add a new node on this machine to a cluster.\n\n"
            "ADDRESS is the HTTPS address of a node that has the `ca_key` setting."
        ),
    ),
    ("leave", "molecule.cli.cluster_files:leave", "Remove a node from the cluster permanently."),
)
"""Commands that work on local files. They load lazily, because importing them takes as long as
importing all the others.
"""

app = App(
    name="cluster", help="Manage the cluster: status, membership, maintenance, backup and recovery."
)
_Node = Annotated[str, Parameter(help="Name of the node.")]


@app.command
def status(*, expired_certificate_ok: ExpiredOk = False, shared: Shared = SHARED) -> None:
    """Show the leader, nodes, execution counts, and how many voter failures are tolerated."""
    with shared.cluster(expired_too=expired_certificate_ok) as cluster:
        answer = cluster.ask(Call("show the cluster", "GET", "/api/v1/cluster"))
    if shared.output != "table":
        output.show(answer.value, form=shared.output)
        return
    told = answer.value
    output.facts(_summary(told))
    print()
    output.table(told["nodes"], COLUMNS)


app.command(postmortem)
app.command(generations.backup)
app.command(generations.held)
app.command(generations.release)
for _name, _place, _help in _OF_FILES:
    app.command(_place, name=_name, help=_help)
app.command(operations.changes)
app.command(operations.maintenance)


@app.command
def token(
    *,
    lifetime: Annotated[str, Parameter(help="How long the token is valid. Default: 1h.")] = "1h",
    shared: Shared = SHARED,
) -> None:
    """Create a single-use join token for a new node. The token is shown only once."""
    body = {"lifetime_ms": milliseconds(lifetime, "--lifetime")}
    with shared.cluster() as cluster:
        call = Call("create a join token", "POST", "/api/v1/cluster/tokens", body=body)
        answer = cluster.ask(call)
    if shared.output == "table":
        print(answer.value["token"])
    else:
        output.show(answer.value, form=shared.output)


@app.command
def admit(node: _Node, *, shared: Shared = SHARED) -> None:
    """Admit a NODE that already has a cluster certificate, such as a Kubernetes pod."""
    shared.tell(Call(f"admit {node}", "POST", f"/api/v1/cluster/admit/{node}", body={}))


@app.command
def transfer(node: _Node = "", *, shared: Shared = SHARED) -> None:
    """Transfer leadership to NODE, or by default to the most up-to-date voter."""
    shared.tell(Call("transfer", "POST", "/api/v1/cluster/transfer", body={"to": node}))


def _summary(told: dict[str, Any]) -> dict[str, Any]:
    voters = told["may_lose_voters"]
    # Nodes of older versions report neither the reason nor the maintenance mode.
    because = f": {told['may_lose_because']}" if told.get("may_lose_because") else ""
    counts = {state: count for state, count in told["counts"].items() if count}
    return {
        "cluster": told["cluster"],
        "leader": told["leader"] or "none (election in progress)",
        "voters": told["voters"],
        **({"learners": [_learner(each) for each in told["learners"]]} if told["learners"] else {}),
        "can lose": f"{output.count(voters, 'voter')}{because}",
        **_maintenance(told.get("maintenance", {})),
        "epoch": told["epoch"],
        "log index": told["index"],
        "accepted": told["accepted"],
        "executions": counts,
        "unaccounted": told["conservation_gap"],
        **_alerts(told.get("alerts", ())),
        **_held(told.get("held_processes", 0)),
    }


def _held(processes: int) -> dict[str, str]:
    if not processes:
        return {}
    return {
        "held": f"{output.count(processes, 'process')} since a restore; see: molecule cluster held"
    }


def _alerts(firing: Sequence[dict[str, Any]]) -> dict[str, str]:
    told = [
        " ".join([one["name"], *(f"{name}={value}" for name, value in one["labels"].items())])
        for one in firing
    ]
    return {"alerts": f"{', '.join(told)}; see: molecule alert list"} if told else {}


def _maintenance(told: dict[str, Any]) -> dict[str, str]:
    if told.get("mode", "off") == "off":
        return {}
    until = f" until {shown(told['until_ms'])}" if told["until_ms"] else ""
    because = f": {told['reason']}" if told["reason"] else ""
    does = (
        "submissions are rejected" if told["mode"] == "refuse" else "accepted work is not started"
    )
    return {"maintenance": f"{does}{until}, set by {told['actor']}{because}"}


def _learner(told: dict[str, Any]) -> str:
    if not told["waits_for"]:
        return str(told["id"])
    return (
        f"{told['id']} is waiting for {told['waits_for']}: at log entry "
        f"{told['log_index']} of {told['log_end']}, {told['missing_documents']} documents "
        "missing"
    )
