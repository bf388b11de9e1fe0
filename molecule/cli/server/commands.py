"""The `molecule server create`, `join`, `restore` and `reset` commands.

Invariant: a repeated command only completes the set-up. It never replaces keys, settings or data.
"""

import hashlib
import json
from collections.abc import Callable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import options, output
from molecule.cli.client.failures import Failure
from molecule.cli.install import join_options, node_enrollment, offline_commands
from molecule.cli.install.new_cluster_files import HTTP_PORT
from molecule.cli.install.node_enrollment import JoinToken
from molecule.cli.preflight import joining_node
from molecule.cli.server import checks, machine, node_files, startup, upgrade_commands
from molecule.cli.server.node_files import ServerOptions
from molecule.config import NodeConfig
from molecule.migrations import node_settings
from molecule.model.settings.named_policies import PolicyName
from molecule.support import shared_config
from molecule.support.shared_config import ADMIN_DIGEST, ADMIN_TOKEN, MASTER_KEY, SharedConfig

_RECORD: Final = "setup.json"
"""The arguments with which this server was set up."""

app = App(name="server", help="Set up this Linux server as a node under systemd.")
app.command(upgrade_commands.trust)
app.command(upgrade_commands.install_requested)


@app.command
def create(
    name: Annotated[str, Parameter(help="Name of the cluster.")],
    *,
    server: ServerOptions,
    site_policy: Annotated[
        PolicyName | None,
        Parameter(
            help="What a hub may see and do once this cluster is its site. Default: standard."
        ),
    ] = None,
) -> None:
    """Create a cluster on this server, and print the commands that add two more voters."""

    def stage(folder: Path, own: SharedConfig) -> NodeConfig:
        node = node_files.for_server(node_files.new_cluster(name).overridden_by(own), server)
        checks.check_server(node, server)
        config = node_files.write_first(folder, node, server)
        if config.backup is None:
            output.print_status("warning: without `backup` in --settings, no backups are taken")
        elif name in _run_offline("list-backups", config)["backups"]:
            raise Failure(
                f"{config.backup.to} already has backups of a cluster named {name}",
                why="a new cluster would start empty, without the data in those backups",
                hint="use `molecule server join` or `restore`, or another name or `backup.to`",
            )
        return config

    _set_up(server, {"command": "create", "cluster": name, "--site-policy": site_policy}, stage)
    output.print_status(
        f"store a copy of {machine.CONFIG_FOLDER / MASTER_KEY} away from the servers and the "
        "backups: no restore is possible without it"
    )


@app.command
def join(
    address: Annotated[str, Parameter(help="Host name or HTTPS address of any voter.")],
    *,
    token: join_options.Token,
    server: ServerOptions,
    witness: join_options.Witness = False,
) -> None:
    """Add this server to a cluster, as a voter, a standby or, with such a token, a worker node."""
    join_token = join_options.read_token(token)
    url = node_enrollment.https_url(address)
    if not url.rpartition(":")[2].isdecimal():
        url = f"{url}:{HTTP_PORT}"

    def stage(folder: Path, own: SharedConfig) -> NodeConfig:
        return _stage_joined(folder, own, server, url=url, token=join_token, witness=witness)

    def check_still_member() -> None:
        try:
            joining_node.ask_cluster(url, join_token, server.node)
        except Failure:
            return  # A member's token is used up, and its name is taken.
        raise Failure(
            f"this server has the files of {server.node}, but that node is not in the cluster",
            why="it was removed, or the cluster was restored",
            hint=machine.RESET_HINT,
        )

    arguments = {"command": "join", "cluster": join_token.cluster, "--witness": witness}
    _set_up(server, arguments, stage, on_repeat=check_still_member)


def _stage_joined(
    folder: Path,
    own: SharedConfig,
    server: ServerOptions,
    *,
    url: str,
    token: JoinToken,
    witness: bool,
) -> NodeConfig:
    node_enrollment.check_node_name(server.node)
    cluster, clock = joining_node.ask_cluster(url, token, server.node)
    if cluster.get("settings") is None:
        raise Failure(
            f"{cluster['node']} does not give the cluster's keys and settings to joining servers",
            hint="set `share_keys: true` on it and restart it, or use `molecule cluster join`",
        )
    role = cluster["role"]
    membership = {
        **({"role": role} if role == "worker" else {"join": True}),
        **({"witness": True} if witness else {}),
        "peers": [{"id": voter["id"], "rpc": voter["rpc"]} for voter in cluster["voters"]],
    }
    shared = SharedConfig(node_settings.migrate(cluster["settings"])).overridden_by(own)
    node = node_files.for_server(shared, server, **membership)
    checks.check_server(node, server)
    checks.require_no_fault(joining_node.check_voters(cluster, clock))
    response, keys = node_enrollment.redeem_token(
        url,
        token,
        ca=node_enrollment.fetch_verified_ca(url, token),
        node=server.node,
        addresses=server.certificate_names,
        location=server.location,
        role=role,
    )
    files = {ADMIN_DIGEST: response["admin_token_digest"], **response["files"]}
    for kind, key in keys.items():
        if certificate := response[f"{kind}_certificate"]:
            files |= {f"{kind}.pem": certificate, f"{kind}.key": key.decode()}
    return node_files.write(folder, SharedConfig(files=files).overridden_by(node))


@app.command
def restore(
    source: Annotated[
        str, Parameter(help="Folder or bucket URL with the backups, or one backup file in it.")
    ],
    *,
    master_key: Annotated[Path, Parameter(help="Your copy of the cluster's master key file.")],
    server: ServerOptions,
    until: Annotated[
        str, Parameter(help="Restore to this time. Default: the end of the archived log.")
    ] = "",
    allow_missing_ledger: offline_commands.AllowMissingLedger = False,
) -> None:
    """Restore a cluster on this server, and print the commands that add two more voters."""
    until_ms = options.parse_time_ms(until, "--until") if until else None
    source = source.rstrip("/") if "://" in source else str(Path(source).absolute())
    location, name = source.rsplit("/", 1) if source.endswith(".backup") else (source, "")

    def stage(folder: Path, own: SharedConfig) -> NodeConfig:
        key = shared_config.collect({"master_key": f"file:{master_key}"}, Path.cwd())
        own = own.overridden_by(key)
        at_source = SharedConfig({"backup": {"to": location}})
        reader = node_files.for_server(own.overridden_by(at_source), server)
        node_files.validate(reader, server)
        plan = _run_offline(
            "plan-restore", node_files.write(folder, reader), name=name, until_ms=until_ms
        )
        if plan["shared"] is not None:
            shared = SharedConfig(**plan["shared"])
        elif server.settings is not None:
            shared = node_files.new_cluster(plan["cluster"]).overridden_by(at_source)
            output.print_status("warning: the backups have no CA, so the cluster gets a new one")
        else:
            raise Failure(
                f"{location} has no .settings file of the cluster {plan['cluster']}",
                why="only voters with `share_keys` write one",
                hint="copy those files too, or pass the old cluster's settings with --settings",
            )
        node = node_files.for_server(shared.overridden_by(own), server)
        checks.check_server(node, server)
        if not node_files.has_admin_token(node):
            output.print_status(f"a new admin token goes to {machine.CONFIG_FOLDER / ADMIN_TOKEN}")
        config = node_files.write_first(folder, node, server)
        is_bucket = "://" in location
        output.print_status(f"restoring {plan['name']}")
        offline_commands.restore_data(
            Path(plan["name"]) if is_bucket else Path(location, plan["name"]),
            _with_backups_in(config, location) if is_bucket else config,
            until_ms=until_ms,
            latest=until_ms is None,
            allow_missing_ledger=allow_missing_ledger,
        )
        return config

    def report_repeat() -> None:
        output.print_status(f"warning: nothing is restored again; {machine.RESET_HINT}")

    arguments = {"command": "restore", "source": source, "--until": until}
    _set_up(server, arguments, stage, on_repeat=report_repeat)
    output.print_status(
        "restored work is held until you run: molecule cluster release --all --assume verify "
        "--triggers"
    )


def _with_backups_in(config: NodeConfig, location: str) -> NodeConfig:
    backup = config.backup and config.backup.model_copy(update={"to": location})
    return config.model_copy(update={"backup": backup})


@app.command
def reset(*, yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False) -> None:
    """Move a stopped node's configuration and data aside, to join or restore on this server."""
    with machine.exclusive_access():
        if not machine.is_service_stopped():
            raise Failure(
                "the node on this server is running", hint="stop it with: systemctl stop molecule"
            )
        options.confirm("Move this node's configuration and data aside?", assume_yes=yes)
        for folder in machine.set_aside():
            output.print_status(f"the old files are in {folder}; delete it when you are done")


def _set_up(
    server: ServerOptions,
    arguments: Mapping[str, Any],
    stage: Callable[[Path, SharedConfig], NodeConfig],
    *,
    on_repeat: Callable[[], None] = lambda: None,
) -> None:
    """Install the files that `stage` writes, unless an earlier run did, and start the node."""
    within_s = options.parse_duration_ms(server.timeout, "--timeout") / 1000
    with machine.exclusive_access():
        own = server.read_settings()
        settings = json.dumps(asdict(own), sort_keys=True, default=str).encode()
        record = {
            **arguments,
            "--host": server.host,
            "--id": server.node,
            "--location": server.location,
            "--settings": hashlib.sha256(settings).hexdigest(),
        }
        if (machine.CONFIG_FOLDER / _RECORD).exists():
            _check_same_arguments(record)
            on_repeat()
            output.print_status("this server is already set up")
        else:
            machine.check_empty()
            with machine.staging_folder() as folder:
                config = stage(folder, own)
                (folder / _RECORD).write_text(json.dumps(record, indent=2), encoding="utf-8")
                machine.install(folder, checks.backup_folder(config))
        startup.start(
            within_s=within_s,
            invite=arguments["command"] != "join",
            site_policy=arguments.get("--site-policy"),
        )


def _check_same_arguments(record: Mapping[str, Any]) -> None:
    earlier = json.loads((machine.CONFIG_FOLDER / _RECORD).read_bytes())
    if changed := next((name for name in record if record[name] != earlier.get(name)), None):
        raise Failure(
            f"this server was already set up as {earlier['--id']}, with a different {changed}",
            hint=(
                f"to change settings, edit {machine.CONFIG_FILE} and restart the service\n"
                f"{machine.RESET_HINT}"
            ),
        )


def _run_offline(operation: str, config: NodeConfig, **fields: Any) -> dict[str, Any]:
    return offline_commands.run_offline(operation, {"config": config.model_dump_json(), **fields})
