"""Run rsyslog as a SIEM that requires mutual TLS."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from molecule.rpc.pki import certificates
from tests.connectors import programs

_CONFIG = """
global(workDirectory="{folder}" maxMessageSize="64k" defaultNetstreamDriver="gtls"
  defaultNetstreamDriverCAFile="{folder}/ca.pem"
  defaultNetstreamDriverCertFile="{folder}/siem.pem"
  defaultNetstreamDriverKeyFile="{folder}/siem.key")
module(load="imtcp" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
template(name="parsed" type="string" string="%pri%,%hostname%,%app-name%,%msgid% %msg%\\n")
ruleset(name="audit") {{ action(type="omfile" file="{folder}/received" template="parsed") }}
input(type="imtcp" address="127.0.0.1" port="{port}" ruleset="audit")
action(type="omfile" file="{folder}/errors")
"""


@dataclass
class Rsyslog:
    program: programs.Program

    def settings(self) -> dict[str, str]:
        """Return the `audit_stream` settings for this server."""
        files = {"ca": "ca.pem", "certificate": "client.pem", "key": "client.key"}
        paths = {name: str(self.program.folder / file) for name, file in files.items()}
        return {"url": f"syslog+tls://127.0.0.1:{self.program.port}", **paths}

    def variables(self) -> dict[str, str]:
        """Return the settings as a node's environment variables."""
        settings = self.settings()
        return {f"MOLECULE_AUDIT_STREAM__{name.upper()}": settings[name] for name in settings}

    def lines(self) -> list[str]:
        return (self.program.folder / "received").read_text().split("\n")[:-1]

    def records(self) -> list[dict[str, Any]]:
        """Return the received records in sequence, without duplicates."""
        records = (json.loads(line.partition(" ")[2]) for line in set(self.lines()))
        return sorted(records, key=lambda record: record["sequence"])


def write_certificates(folder: Path) -> None:
    ca = certificates.create_authority("siem")
    certificates.write(ca, folder / "ca.pem", folder / "ca.key")
    for name in ("siem", "client"):
        pair = certificates.issue_node(ca, cluster="siem", node=name, addresses=["127.0.0.1"])
        certificates.write(pair, folder / f"{name}.pem", folder / f"{name}.key")


def _arguments(folder: Path, port: int) -> list[str]:
    write_certificates(folder)
    (folder / "received").touch()
    (folder / "rsyslog.conf").write_text(_CONFIG.format(folder=folder, port=port))
    return ["-n", "-iNONE", "-f", str(folder / "rsyslog.conf")]


@asynccontextmanager
async def running() -> AsyncIterator[Rsyslog]:
    async with programs.running("rsyslogd", "rsyslog-gnutls", _arguments, programs.accepts) as one:
        yield Rsyslog(one)
