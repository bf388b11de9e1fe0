"""The `molecule cluster` commands: cluster status, membership, backup and recovery."""

from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, ExpiredOk, parse_duration_ms
from molecule.cli.commands import backup, maintenance
from molecule.cli.commands.node import node_columns
from molecule.cli.commands.standby import commands as standby
from molecule.cli.diagnostics import site_checks
from molecule.cli.diagnostics.postmortem import postmortem
from molecule.client import routes
from molecule.model.instants import format_utc

if TYPE_CHECKING:
    from molecule.model.responses.administration.cluster import (
        ClusterShape,
        LearnerShape,
        Maintenance,
    )
    from molecule.model.responses.attention import AttentionShape

_LAZY_COMMANDS: Final = (
    (
        "inspect",
        "molecule.cli.install.offline_commands:inspect",
        "Summarize the contents of a voter's data directory.",
    ),
    (
        "wrap-key",
        "molecule.cli.install.offline_commands:wrap_key",
        "Write a master key file that only Vault Transit can unwrap.",
    ),
    (
        "verify-backup",
        "molecule.cli.install.offline_commands:verify_backup",
        (
            "Verify that a backup can be restored.\n\n"
            "The backup is restored into a temporary directory, which is then deleted."
        ),
    ),
    (
        "restore",
        "molecule.cli.install.offline_commands:restore",
        (
            "Restore a backup into an empty data directory.\n\n"
            "The node then starts a new cluster in which all restored work is held until you "
            "release it. FILE is either the path of a backup stored next to its archived log, "
            "or the name of a backup in the location given by the `backup` setting."
        ),
    ),
    (
        "recover",
        "molecule.cli.install.offline_commands:recover",
        (
            "Rebuild the cluster from one surviving voter.\n\n"
            "Use this only as a last resort: acknowledged writes that the survivor did not "
            "receive are lost."
        ),
    ),
    (
        "create",
        "molecule.cli.commands.membership:create",
        (
            "Generate the files for a new multi-machine cluster.\n\n"
            "FOLDER gets one subfolder per node, to copy to that node's machine. Keep its "
            "other files, which include the CA key and the admin token, off the nodes."
        ),
    ),
    (
        "join",
        "molecule.cli.commands.membership:join",
        (
            "Add a new node on this machine to a cluster.\n\n"
            "ADDRESS is the HTTPS address of a node that has the `ca_key` setting."
        ),
    ),
    (
        "preflight",
        "molecule.cli.preflight.command:preflight",
        (
            "Check this machine before its node joins or first starts.\n\n"
            "The checks cover ports, round-trip times, the clock and the disk, and change "
            "nothing. Pass --config, or the arguments of `molecule cluster join`."
        ),
    ),
    (
        "config",
        "molecule.cli.commands.config.print_config:config",
        "Print HAProxy, nginx and Prometheus configuration for this cluster.",
    ),
    (
        "leave",
        "molecule.cli.commands.membership:leave",
        "Remove a node from the cluster permanently.",
    ),
)
"""Commands that work on local files. They load lazily, because importing them takes as long as
importing all the others.
"""

app = App(
    name="cluster", help="Manage the cluster: status, membership, maintenance, backup and recovery."
)
_Node = Annotated[str, Parameter(help="Name of the node.")]


@app.command
def status(*, expired_certificate_ok: ExpiredOk = False, shared: CommonOptions = SHARED) -> None:
    """Show the leader, nodes, execution counts, and what needs attention."""
    with shared.cluster(allow_expired=expired_certificate_ok) as cluster:
        response = cluster.request(routes.GET_CLUSTER.request("show the cluster"))
        view = response.value
        attention = _attention(cluster)
        if shared.output != "table":
            output.show({**view, "attention": attention}, form=shared.output)
            return
        output.print_fields({**_summary(view), **_links(cluster, view)})
        if view.get("standby"):
            standby.print_lag(cluster)
    print()
    output.print_table(view["nodes"], node_columns(view["nodes"]))
    if attention is None:
        output.print_status("this node cannot report what needs attention; see: molecule doctor")
        return
    print(f"\n{attention['summary']}")
    for item in attention["items"]:
        print(f"- {item['title']}. {item['text']}. See: {item['command']}")


app.command(postmortem)
app.command(backup.backup)
app.command(backup.held)
app.command(backup.release)
app.command(backup.reconcile)
for _name, _place, _help in _LAZY_COMMANDS:
    app.command(_place, name=_name, help=_help)
app.command(maintenance.changes)
app.command(maintenance.maintenance)


@app.command
def token(
    *,
    lifetime: Annotated[str, Parameter(help="How long the token is valid. Default: 1h.")] = "1h",
    worker: Annotated[
        bool, Parameter(help="Admit a worker node, which joins with `molecule server join`.")
    ] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Create a single-use join token for a new node. The token is shown only once."""
    body = {
        "lifetime_ms": parse_duration_ms(lifetime, "--lifetime"),
        **({"role": "worker"} if worker else {}),
    }
    answer = shared.request(routes.CREATE_JOIN_TOKEN.request("create a join token", body=body))
    if shared.output == "table":
        print(answer["token"])
    else:
        output.show(answer, form=shared.output)


@app.command
def admit(node: _Node, *, shared: CommonOptions = SHARED) -> None:
    """Admit a NODE that already has a cluster certificate, such as a Kubernetes pod."""
    shared.request_and_print(routes.ADMIT_NODE.request(f"admit {node}", node, body={}))


@app.command
def transfer(node: _Node = "", *, shared: CommonOptions = SHARED) -> None:
    """Transfer leadership to NODE, or by default to the most up-to-date voter."""
    shared.request_and_print(routes.TRANSFER_LEADERSHIP.request("transfer", body={"to": node}))


def _attention(cluster: ClusterClient) -> "AttentionShape | None":
    try:
        return cluster.request(routes.GET_ATTENTION.request("list what needs attention")).value
    except Failure:
        return None  # The node is in recovery mode, or has not been upgraded yet.


def _links(cluster: ClusterClient, view: "ClusterShape") -> dict[str, str]:
    """Return a line about a hub's sites or a site's link, which only the leader knows."""
    if view.get("role", "standalone") == "standalone" or not view["leader"]:
        return {}
    try:
        page = cluster.request(routes.LIST_SITES.request("list sites")).value
    except Failure:
        return {}  # The caller may lack `site.list`.
    return {finding.about: finding.told for finding in site_checks.findings(page)}


def _summary(view: "ClusterShape") -> dict[str, Any]:
    voters = view["may_lose_voters"]
    because = f": {view['may_lose_because']}" if view.get("may_lose_because") else ""
    counts = {state: count for state, count in view["counts"].items() if count}
    witnesses = {node["id"] for node in view.get("nodes", ()) if node.get("witness")}
    is_stale = "stale_view" in view
    return {
        "cluster": view["cluster"],
        "leader": view["leader"] or ("unknown" if is_stale else "none (election in progress)"),
        "voters": [f"{name} (witness)" if name in witnesses else name for name in view["voters"]],
        **({"learners": [_learner(each) for each in view["learners"]]} if view["learners"] else {}),
        "can lose": "unknown" if is_stale else f"{output.pluralize(voters, 'voter')}{because}",
        **_maintenance(view.get("maintenance", {})),
        "epoch": view["epoch"],
        "log index": view["index"],
        **(
            {"unfinished executions": counts}
            if view["accepted"] is None
            else {
                "accepted": view["accepted"],
                "executions": counts,
                "unaccounted": view["conservation_gap"],
            }
        ),
    }


def _maintenance(maintenance: "Maintenance") -> dict[str, str]:
    if maintenance.get("mode", "off") == "off":
        return {}
    until = f" until {format_utc(maintenance['until_ms'])}" if maintenance["until_ms"] else ""
    because = f": {maintenance['reason']}" if maintenance["reason"] else ""
    effect = (
        "submissions are rejected"
        if maintenance["mode"] == "refuse"
        else "accepted work is not started"
    )
    return {"maintenance": f"{effect}{until}, set by {maintenance['actor']}{because}"}


def _learner(learner: "LearnerShape") -> str:
    if not learner["waits_for"]:
        return learner["id"]
    return (
        f"{learner['id']} is waiting for {learner['waits_for']}: at log entry "
        f"{learner['log_index']} of {learner['log_end']}, {learner['missing_documents']} documents "
        "missing"
    )
