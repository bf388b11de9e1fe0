"""The `molecule cluster` commands that work on files without a running cluster.

`inspect`, `verify-backup`, `restore`, `recover` and `wrap-key` run `molecule.offline` in a
subprocess and print its result.
"""

import contextlib
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Annotated, Any, Final

import orjson
from cyclopts import Parameter

from molecule.cli.client import helper_processes, options, output
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.local import serve
from molecule.config import NodeConfig

_CONFIG: Final = Parameter(help="The node's YAML configuration file, as for `molecule serve`.")
_KEY: Final = Parameter(
    help=(
        "Key that decrypts the backup, as env:NAME or file:PATH. Default: the backup key or "
        "master key in --config."
    )
)
AllowMissingLedger = Annotated[
    bool,
    Parameter(
        help=(
            "Continue without the ledger, although revoked access and erased data can return. "
            "Under the regulated profile, this revokes all API tokens and sessions, and disables "
            "all local users."
        ),
        negative="",
    ),
]
_BackupFile = Annotated[
    Path, Parameter(help="Path of a backup file, or the name of a stored backup.")
]


def inspect(
    *,
    data: Annotated[Path, Parameter(help="Data directory of a voter. It is not modified.")],
    config: Annotated[
        Path | None,
        Parameter(help="The node's configuration file. Needed if the data is encrypted."),
    ] = None,
    form: output.OutputOption = "table",
) -> None:
    """Summarize a voter's data directory: how recent it is, its members and its active work."""
    request = {"data": str(data.resolve())}
    if config is not None:
        request["config"] = _load_config(config).model_dump_json()
    output.show(run_offline("inspect", request), form=form)


def wrap_key(
    *,
    config: Annotated[Path, _CONFIG],
    out: Annotated[Path, Parameter(help="Key file to create.")],
    new: Annotated[
        bool, Parameter(help="Wrap a new key instead of the node's master key.", negative="")
    ] = False,
    form: output.OutputOption = "table",
) -> None:
    """Write a master key file that only Vault Transit can unwrap."""
    node_config = _load_config(config).model_dump_json()
    request = {"config": node_config, "out": str(out.resolve()), "new": new}
    output.show(run_offline("wrap-key", request), form=form)
    output.print_status(
        "put the new line first in every node's key file, and keep any existing lines"
        if new
        else "replace every node's key file with this file"
    )


def verify_backup(
    file: _BackupFile,
    *,
    key: Annotated[str, _KEY] = "",
    config: Annotated[Path | None, _CONFIG] = None,
    form: output.OutputOption = "table",
) -> None:
    """Verify that a backup and its archived log can be restored."""
    node_config = _load_config(config) if config is not None else None
    settings = node_config.backup if node_config is not None else None
    request = {
        "file": str(file.resolve()),
        "key": _backup_key(key, node_config),
        "backup": settings.model_dump(mode="json") if settings is not None else None,
        "config": node_config.model_dump_json() if node_config is not None else None,
    }
    result = run_offline("verify", request)
    output.show(result, form=form)
    until = output.format_timestamp(result["last_entry_at_ms"])
    output.print_status(f"the backup can be restored up to {until}")
    if result["log_ends_because"]:
        output.print_status(f"the archived log ends there because: {result['log_ends_because']}")
    if result["ledger_problem"]:
        output.print_status(
            f"warning: a restore needs --allow-missing-ledger: {result['ledger_problem']}"
        )


def restore(
    file: _BackupFile,
    *,
    config: Annotated[Path, _CONFIG],
    key: Annotated[str, _KEY] = "",
    sandbox: Annotated[
        bool, Parameter(help="Restore into a cluster with a different name, to inspect the data.")
    ] = False,
    until: Annotated[
        str,
        Parameter(
            help="Replay the archived log up to this time, as measured by the cluster's clock."
        ),
    ] = "",
    latest: Annotated[bool, Parameter(help="Replay the whole archived log.", negative="")] = False,
    allow_missing_ledger: AllowMissingLedger = False,
    form: output.OutputOption = "table",
) -> None:
    """Restore a backup into a node's empty data directory."""
    if until and latest:
        raise Failure("--until and --latest cannot be used together", code=ExitCode.WRONG_USAGE)
    node_config = _load_config(config)
    restore_data(
        file,
        node_config,
        key=key,
        sandbox=sandbox,
        until_ms=options.parse_time_ms(until, "--until") if until else None,
        latest=latest,
        allow_missing_ledger=allow_missing_ledger,
        form=form,
    )
    _print_next_steps(config, node_config)


def restore_data(
    file: Path,
    node_config: NodeConfig,
    *,
    key: str = "",
    sandbox: bool = False,
    until_ms: int | None,
    latest: bool,
    allow_missing_ledger: bool,
    form: output.OutputFormat = "table",
) -> None:
    """Fill the node's data directory from a backup, and print what the result lacks."""
    request = {
        "file": str(file.resolve()),
        "key": _backup_key(key, node_config),
        "config": node_config.model_dump_json(),
        "sandbox": sandbox,
        "until_ms": until_ms,
        "latest": latest,
        "allow_missing_ledger": allow_missing_ledger,
    }
    result = _run_as_data_owner(node_config, lambda: run_offline("restore", request))
    output.show(result, form=form)
    output.print_status(
        f"changes made after {output.format_timestamp(result['last_entry_at_ms'])} are not in the "
        "restored data"
    )
    if result.get("log_ends_because"):
        output.print_status(f"the archived log ends there because: {result['log_ends_because']}")
    _print_ledger(result)


def recover(
    *,
    config: Annotated[Path, _CONFIG],
    survivor: Annotated[
        str, Parameter(help="ID of the surviving node. It must match --config, as a safety check.")
    ],
    lost: Annotated[
        list[str], Parameter(help="IDs of all the other voters.", consume_multiple=True)
    ],
    i_know_writes_may_be_lost: Annotated[
        bool, Parameter(help="Confirm that writes stored only on the lost voters are gone.")
    ] = False,
    allow_missing_ledger: AllowMissingLedger = False,
    form: output.OutputOption = "table",
) -> None:
    """Rebuild the cluster from one surviving voter after losing a majority for good."""
    node_config = _load_config(config)
    if node_config.id != survivor:
        raise Failure(
            f"{config} configures node {node_config.id}, not {survivor}", code=ExitCode.WRONG_USAGE
        )
    if not i_know_writes_may_be_lost:
        raise Failure(
            "writes may be lost",
            why=(
                f"any write that {survivor} did not receive is lost permanently, even if it "
                "was acknowledged"
            ),
            hint=(
                "restore a majority of the voters if you can; otherwise add "
                "--i-know-writes-may-be-lost"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    request = {
        "config": node_config.model_dump_json(),
        "lost": lost,
        "allow_missing_ledger": allow_missing_ledger,
    }
    result = _run_as_data_owner(node_config, lambda: run_offline("recover", request))
    output.show(result, form=form)
    _print_ledger(result)
    _print_next_steps(config, node_config)


def run_on_node_data(operation: str, config: Path, **options: object) -> dict[str, Any]:
    """Run an offline operation on the node that a configuration file describes."""
    node_config = _load_config(config)
    request = {"config": node_config.model_dump_json(), **options}
    return _run_as_data_owner(node_config, lambda: run_offline(operation, request))


def run_offline(operation: str, request: Mapping[str, Any]) -> dict[str, Any]:
    """Run an operation in the `molecule.offline` subprocess and return its result.

    Raises `Failure` if the operation fails.
    """
    payload = orjson.dumps({"do": operation, **request})
    reply = helper_processes.run("molecule.offline", payload, name=operation, shows_log=True)
    result: dict[str, Any] = orjson.loads(reply)
    if "error" in result:
        raise Failure(f"{operation} failed; nothing was changed", why=result["error"])
    return result


def _run_as_data_owner(
    node_config: NodeConfig, work: Callable[[], dict[str, Any]]
) -> dict[str, Any]:
    """Run `work`, then give any files that root created to the data directory's owner."""
    try:
        return work()
    finally:
        folder = Path(node_config.data)
        if os.geteuid() == 0 and folder.is_dir():
            _chown_root_files(folder, folder.stat())


def _chown_root_files(folder: Path, owner: os.stat_result) -> None:
    if owner.st_uid == 0:
        return  # As with a mounted volume, this does not reveal the node's user.
    # Use directory descriptors, because the owner could swap a directory for a symlink meanwhile.
    for _, folders, files, inside in os.fwalk(folder):
        for name in (*folders, *files):
            with contextlib.suppress(OSError):  # Some file systems have no owners.
                if os.stat(name, dir_fd=inside, follow_symlinks=False).st_uid == 0:
                    os.chown(name, owner.st_uid, owner.st_gid, dir_fd=inside, follow_symlinks=False)


def _load_config(config: Path) -> NodeConfig:
    return serve.load_config(config, dict(os.environ))


def _backup_key(key_option: str, config: NodeConfig | None) -> str:
    configured = config.backup.key if config is not None and config.backup is not None else None
    key = key_option or configured or (config.master_key if config is not None else None)
    if not key:
        raise Failure(
            "the backup is encrypted, but no key was provided",
            hint=(
                "pass --key file:PATH or --key env:NAME, or the --config of a node that has the key"
            ),
            code=ExitCode.WRONG_USAGE,
        )
    return key


def _print_ledger(result: Mapping[str, Any]) -> None:
    until_ms = result["ledger_written_at_ms"] or result["last_entry_at_ms"]
    if result["ledger_problem"]:
        output.print_status(
            f"warning: revoked access and erased data may be back: {result['ledger_problem']}"
        )
    output.print_status(
        f"revocations and erasures up to {output.format_timestamp(until_ms)} stay in force; "
        "repeat any later ones"
    )
    if result["all_credentials_revoked"]:
        output.print_status(
            "all API tokens and sessions are revoked and all local users are disabled; with the "
            "admin token, review the grants and run `molecule user enable`"
        )


def _print_next_steps(config: Path, node_config: NodeConfig) -> None:
    # Suggest systemctl first: a node run manually as root writes files that its service cannot
    # read.
    output.print_status(
        f"start the node with `systemctl start molecule` or `molecule serve --config {config}`"
    )
    output.print_status("list the held work with: molecule cluster held")
    output.print_status(
        f"to add the other nodes to {node_config.id}, empty their data directories and use "
        "`molecule cluster token` and `molecule cluster join`; on servers, use "
        "`molecule server reset` and `molecule server join` with that token"
    )
