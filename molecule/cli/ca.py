"""The `molecule ca` commands: manage a cluster's certificate authority and certificates."""

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Final, Literal, TypeVar

from cyclopts import App, Parameter

from molecule.cli import ca_files, ca_status, context, output, serve
from molecule.cli.ca_files import Wanted
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.local_commands import FOLDER
from molecule.cli.options import SHARED, ExpiredOk, Shared, confirm
from molecule.rpc import authorities

app = App(name="ca", help="Manage the certificate authority (CA) and node certificates.")

_CA_KEY: Final = FOLDER / "ca.key"

_Made = TypeVar("_Made")

CaFile = Annotated[
    Path | None,
    Parameter(
        name="--ca",
        help=(
            "File with the trusted CA certificates. Default: the one named in --config, or "
            "else ca.pem next to the CA key."
        ),
    ),
]
CaKey = Annotated[Path, Parameter(help="File with the CA's private key. Default: .molecule/ca.key")]


@app.command
def init(
    *,
    cluster: Annotated[
        str, Parameter(help="Name of the cluster, which is embedded in its certificates.")
    ],
    into: Annotated[
        Path, Parameter(help="Folder to write ca.pem and ca.key to. Default: the current folder.")
    ] = Path(),
) -> None:
    """Create the certificate authority (CA) for a new cluster.

    Keep the CA key off the nodes, or give it to as few of them as possible.
    """
    ca, key = _made(lambda: ca_files.make_authority(cluster, into))
    output.talk(
        f"created {ca}, which every node and client must trust, and the signing key {key}; "
        "keep the key safe"
    )


@app.command
def issue(
    *,
    offline: Annotated[
        bool, Parameter(help="Sign on this machine without contacting a cluster. Required.")
    ] = False,
    config: Annotated[
        Path | None,
        Parameter(
            help=(
                "Configuration file of a node on this machine. Its certificates are replaced in "
                "place."
            )
        ),
    ] = None,
    request: Annotated[
        Path | None,
        Parameter(
            help="Sign this certificate signing request (PKCS #10) and print the certificate."
        ),
    ] = None,
    node: Annotated[str, Parameter(help="Name of the node. Required without --config.")] = "",
    cluster: Annotated[str, Parameter(help="Name of the cluster. Required without --config.")] = "",
    role: Annotated[
        Literal["node", "gateway"],
        Parameter(
            help=(
                "With --request, the certificate's use: `node` (between nodes, default) or "
                "`gateway` (HTTPS)."
            )
        ),
    ] = "node",
    address: Annotated[
        tuple[str, ...],
        Parameter(help="Host name or IP address at which the node is reached. Repeatable."),
    ] = (),
    into: Annotated[
        Path,
        Parameter(
            help=(
                "Without --config, the folder for the new keys and certificates. Default: the "
                "current folder."
            )
        ),
    ] = Path(),
    ca: CaFile = None,
    ca_key: CaKey = _CA_KEY,
) -> None:
    """Issue a node's certificates on a machine that has the CA key.

    Pass --config to replace the certificates of a node on this machine, or --node and --cluster to
    create files for another machine.
    """
    if not offline:
        raise Failure(
            "issue: --offline is required",
            why=(
                "in a running cluster, nodes renew their own certificates and new nodes use "
                "a join token"
            ),
            then="add --offline, or add a node with: molecule cluster join",
            code=ExitCode.WRONG_USAGE,
        )
    known = serve.read(config, dict(os.environ)) if config is not None else None
    beside = ca_key.with_name("ca.pem")
    trusted = ca or (Path(known.tls.ca) if known is not None else beside)
    authority = _made(lambda: ca_files.authority(trusted, ca_key))
    if known is not None:
        written = _made(lambda: ca_files.issue_in_place(authority, known, address))
        front = known.http_tls
        if front is not None and Path(front.certificate) not in written:
            output.talk(
                f"{front.certificate} was issued by a different CA and is unchanged; renew it "
                "with that CA"
            )
    elif node and cluster:
        wanted = Wanted(cluster, node, address)
        if request is not None:
            asked = _made(request.read_bytes)
            sys.stdout.write(
                ca_files.issue_for_request(authority, wanted, role, asked).decode("ascii")
            )
            return
        written = _made(lambda: ca_files.issue_new(authority, wanted, into))
    else:
        raise Failure(
            "issue: no node was specified",
            then="pass --config, or both --node and --cluster",
            code=ExitCode.WRONG_USAGE,
        )
    output.talk("wrote " + ", ".join(map(str, written)))
    output.talk("a running node loads the new certificates within seconds, without a restart")


@app.command
def rotate(
    *,
    offline: Annotated[
        bool, Parameter(help="Skip the check that all nodes are ready for the next step.")
    ] = False,
    ca: CaFile = None,
    ca_key: CaKey = _CA_KEY,
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: Shared = SHARED,
) -> None:
    """Perform the next step of a CA rotation.

    Run this three times on a node that has the CA key. The first run creates a new CA and makes all
    nodes trust it. The second makes the new CA sign certificates. The third removes the old CA.
    """
    trusted = ca or ca_key.with_name("ca.pem")
    step = _made(lambda: ca_files.step(trusted, ca_key))
    if not offline:
        now = authorities.parse(trusted.read_bytes())
        prints = [authorities.fingerprint(authorities.pem([one])) for one in now]
        answers = ca_status.ask(context.find(shared.context, start=Path.cwd()), expired_too=False)
        if hindrances := ca_status.hindrances(answers, step.name, prints):
            raise Failure(
                f"rotate: running the `{step.name}` step now would lock out some nodes",
                why="\n".join(hindrances),
                then="wait a few seconds, check `molecule ca status`, then retry",
            )
    does, then = _STEPS[step.name]
    confirm(f"{does}?", is_sure=yes)
    _made(lambda: ca_files.take(step, trusted, ca_key))
    output.talk(f"done: {does}\n{then}")


_STEPS: Final = {
    "trust": (
        "Create a new CA and make every node trust it alongside the old one",
        (
            "nodes pick it up within seconds; on each client machine, run: molecule ca "
            "trust\nthen run this command again to start signing with the new CA"
        ),
    ),
    "sign": (
        "Start signing with the new CA and renew the certificates of all nodes",
        (
            "nodes renew within seconds; check with: molecule ca status\nthen run this "
            "command again to remove the old CA"
        ),
    ),
    "forget": (
        "Remove the old CA and reject all certificates that it signed",
        (
            "the rotation is complete; copy the new key to other nodes that have `ca_key`, "
            "so that they can sign again"
        ),
    ),
}


@app.command
def trust(*, shared: Shared = SHARED) -> None:
    """Update the context's CA file with the cluster's current CA certificates.

    Run this on each client machine during a CA rotation, while the client still trusts the nodes.
    """
    known = context.find(shared.context, start=Path.cwd())
    with shared.cluster() as cluster:
        told = cluster.ask(ca_status.AUTHORITY).value
    if known.ca.read_bytes() == told["ca"].encode():
        output.talk(f"{known.ca} is already up to date")
        return
    _made(lambda: ca_files.trust(told["ca"].encode(), known.ca))
    output.talk(f"updated {known.ca} with the CA certificates of cluster {told['cluster']}")


@app.command
def status(
    *,
    config: Annotated[
        Path | None,
        Parameter(
            help=(
                "Read the certificate files named in this node configuration instead of querying "
                "the cluster."
            )
        ),
    ] = None,
    expired_certificate_ok: ExpiredOk = False,
    shared: Shared = SHARED,
) -> None:
    """Show every node's certificates, when they expire, and any action needed."""
    if config is not None:
        known = serve.read(config, dict(os.environ))
        answers = ca_status.Answers((_made(lambda: ca_files.look(known)),), is_all=False)
    else:
        found = context.find(shared.context, start=Path.cwd())
        answers = ca_status.ask(found, expired_too=expired_certificate_ok)
        if not answers.views:
            raise Failure(
                "ca status: no node is reachable",
                why="\n".join(answers.silent.values()),
                then=(
                    "if certificates have expired: molecule ca status "
                    "--expired-certificate-ok\nto read the files on a node's machine: "
                    "molecule ca status --config CONFIG"
                ),
            )
    rows, advice = ca_status.rows(answers), ca_status.advice(answers)
    if shared.output != "table":
        output.show({"items": rows, "advice": advice}, form=shared.output)
        return
    output.table(rows, ca_status.COLUMNS)
    for line in advice:
        output.talk(line)


def _made(make: Callable[[], _Made]) -> _Made:
    """Run a file operation, converting `OSError` into a `Failure` that names the file."""
    try:
        return make()
    except OSError as error:
        raise Failure(
            f"cannot access {error.filename}",
            why=error.strerror or str(error),
            then="if the file is elsewhere, pass --ca FILE or --ca-key FILE",
        ) from None
