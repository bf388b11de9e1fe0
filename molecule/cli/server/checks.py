"""Check a server before `molecule server` changes anything on it."""

import socket
from collections.abc import Sequence
from pathlib import Path

from molecule.cli.client import output
from molecule.cli.client.doctor_finding import Finding
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.preflight import configured_node, machine_checks
from molecule.cli.server import machine, node_files
from molecule.cli.server.node_files import ServerOptions
from molecule.config import NodeConfig
from molecule.support.shared_config import SharedConfig


def check_server(node: SharedConfig, server: ServerOptions) -> None:
    """Raise `Failure` unless the node could run on this machine."""
    config = node_files.validate(node, server)
    _check_host(server)
    for setting, path in node.external_files().items():
        machine.check_readable(setting, path)
    if (folder := backup_folder(config)) is not None:
        machine.check_backup_folder(folder)
    require_no_fault(configured_node.check_machine(config))


def backup_folder(config: NodeConfig) -> Path | None:
    return Path(config.backup.to) if config.backup and "://" not in config.backup.to else None


def require_no_fault(findings: Sequence[Finding]) -> None:
    for finding in findings:
        if finding.level == "note":
            output.print_status(f"note: {finding.told}; {finding.then}")
    if faults := [finding for finding in findings if finding.level == "fault"]:
        raise Failure(
            "this server failed its preflight checks; nothing was changed",
            why="\n".join(f"{fault.about}: {fault.told}" for fault in faults),
            hint="\n".join(dict.fromkeys(fault.then for fault in faults)),
        )


def _check_host(server: ServerOptions) -> None:
    try:
        addresses = socket.getaddrinfo(server.host, 0, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        raise Failure(
            f"cannot resolve --host {server.host}",
            why=machine_checks.describe_error(error),
            hint="pass this server's host name or IP address, without a port",
            code=ExitCode.WRONG_USAGE,
        ) from None
    for family, _, _, _, address in addresses:
        try:
            socket.create_server(address, family=family).close()
        except OSError:
            continue
        return
    if not server.behind_nat:
        raise Failure(
            f"--host {server.host} is not an address of this machine",
            hint="pass this server's own name, or add --behind-nat",
            code=ExitCode.WRONG_USAGE,
        )
