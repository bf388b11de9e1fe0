"""The `molecule` entry point: register the commands, run one, and report any failure.

Commands are registered by import path and imported only when they run, so `molecule --help` loads
none of them.
"""

import contextlib
import gc
import io
import os
import sys
from collections.abc import Callable, Iterable, Sequence
from importlib.metadata import Distribution
from itertools import pairwise
from pathlib import Path
from typing import Final, TextIO

from cyclopts import App, Group, Parameter
from cyclopts.exceptions import CycloptsError, MissingArgumentError

from molecule import __version__
from molecule.cli.client import linux_commands, missed_sites
from molecule.cli.client.failures import ExitCode, Failure, from_context_error, from_error
from molecule.client.errors import ContextError
from molecule.model import error_text
from molecule.model.errors import MoleculeError

_GC_THRESHOLD_OBJECTS: Final = 1_000_000
_FORMAT_FLAGS: Final = ("--json", "--yaml")
"""Flags that users often try instead of `-o json` or `-o yaml`."""
# The help text here replaces a command's docstring in `--help`. Lists show its first paragraph.
_COMMANDS: Final = {
    "Start here": (
        (
            "up",
            "molecule.cli.local.up_down:up",
            (
                "Start a local cluster in the background.\n\n"
                "The first run creates the cluster, including its certificates and the context "
                "file that other commands use. Later runs restart it with its existing data. Stop "
                "it with `molecule down`."
            ),
        ),
        (
            "console",
            "molecule.cli.console.command:console",
            (
                "Open the console in a browser, already signed in.\n\n"
                "Serves the console on a loopback port until you press Ctrl-C. The proxy verifies "
                "the cluster's certificates, and switches to another node when one fails."
            ),
        ),
        (
            "apply",
            "molecule.cli.authoring.apply:apply",
            (
                "Deploy a folder of processes to an environment.\n\n"
                "Applying the same files again changes nothing. Use --plan to preview the "
                "changes."
            ),
        ),
        (
            "process",
            "molecule.cli.commands.process:app",
            "Create, test, inspect, promote and pause processes.",
        ),
        (
            "execution",
            "molecule.cli.commands.work.execution_actions:app",
            "Submit, inspect, signal, cancel and retry executions.",
        ),
        (
            "why",
            "molecule.cli.diagnostics.why:why",
            (
                "Explain an execution's state or an error code.\n\n"
                "Each explanation of an execution cites the log index that it is based on."
            ),
        ),
        (
            "repair",
            "molecule.cli.repair.command:repair",
            (
                "Deliver what failed executions and dead letters still owe.\n\n"
                "Shows a plan and asks before it starts. Running it twice is safe. Exits with 1 if "
                "a person must decide about a failure."
            ),
        ),
        ("down", "molecule.cli.local.up_down:down", "Stop the local cluster and keep its data."),
    ),
    "Build integrations": (
        (
            "preview",
            "molecule.cli.authoring.preview:preview",
            (
                "Show the records that a process would read from a file.\n\n"
                "Needs no cluster. Also prints the rejected records and the settings to paste "
                "into a process. Exits with 1 if the file is unreadable."
            ),
        ),
        (
            "schema",
            "molecule.cli.authoring.schemas:app",
            "Import, list, show and check the schemas of a repository.",
        ),
        (
            "connection",
            "molecule.cli.commands.connection:app",
            "Inspect, test, pause and rate-limit connections.",
        ),
        (
            "credential",
            "molecule.cli.commands.credential:app",
            "Manage the credentials that connections use.",
        ),
        ("table", "molecule.cli.commands.table:app", "Read and edit the rows of key tables."),
        (
            "connector",
            "molecule.cli.authoring.connectors.importing:app",
            "Add an application, import an API, or start a connector package.",
        ),
        (
            "import",
            "molecule.cli.authoring.boomi_import:app",
            "Translate another product's integrations into process files.",
        ),
        (
            "singer",
            "molecule.cli.install.singer:app",
            "Install Singer taps and targets on this machine.",
        ),
    ),
    "Move changes to production": (
        (
            "environment",
            "molecule.cli.access.environment:app",
            "Inspect environments and set their policies.",
        ),
        (
            "promotion",
            "molecule.cli.access.promotion:app",
            "Review, approve and reject requested deployments.",
        ),
        (
            "export",
            "molecule.cli.authoring.export:export",
            (
                "Export an environment's processes to a folder.\n\n"
                "Running `molecule apply` on the exported files changes nothing."
            ),
        ),
    ),
    "Find out what happened": (
        (
            "trace",
            "molecule.cli.diagnostics.trace:trace",
            (
                "Show what happened to a record.\n\n"
                "Finds every record with a business key from `options.track`. On a hub, it also "
                "searches the sites. Exits with 1 if no record has the key."
            ),
        ),
        (
            "balance",
            "molecule.cli.diagnostics.balance:balance",
            "Account for the records of an execution, or of each day.",
        ),
        (
            "top",
            "molecule.cli.diagnostics.top:top",
            ("Show a live dashboard of the cluster.\n\nPress Ctrl-C to exit."),
        ),
        ("alert", "molecule.cli.commands.alert:app", "List, acknowledge, silence and test alerts."),
        (
            "route",
            "molecule.cli.commands.notification_route:app",
            "Inspect and test notification routes.",
        ),
    ),
    "Control running work": (
        (
            "trigger",
            "molecule.cli.commands.trigger:app",
            "Inspect, pause, fire and rewind triggers.",
        ),
        (
            "deadletter",
            "molecule.cli.commands.work.deadletter_actions:app",
            "Inspect, redrive and discard dead letters.",
        ),
        (
            "approval",
            "molecule.cli.commands.work.approval:app",
            "List, approve and reject pending approvals.",
        ),
        ("queue", "molecule.cli.commands.queue:app", "Inspect, pause and purge queues."),
        (
            "replication",
            "molecule.cli.commands.replication:app",
            "Inspect, compare and reload replicated tables.",
        ),
        (
            "sync",
            "molecule.cli.commands.sync.commands:app",
            "Plan, start, inspect and compare syncs.",
        ),
        ("bulk", "molecule.cli.commands.work.bulk:app", "Monitor and stop bulk actions."),
    ),
    "Sign in and manage access": (
        (
            "login",
            "molecule.cli.access.login:login",
            (
                "Sign in to a cluster.\n\n"
                "The password comes from a prompt or from standard input. Without a context file, "
                "pass --url and --ca. Later commands use the session instead of the token file."
            ),
        ),
        ("logout", "molecule.cli.access.login:logout", "End the stored session."),
        ("whoami", "molecule.cli.access.login:whoami", "Show your identity and roles."),
        ("user", "molecule.cli.access.user:app", "Manage local users and their passwords."),
        ("role", "molecule.cli.access.role:app", "Manage roles, and grant them."),
        ("token", "molecule.cli.access.token:app", "Create, list and revoke API tokens."),
        ("auth", "molecule.cli.access.auth:app", "Check permissions."),
        ("session", "molecule.cli.access.session:app", "List and revoke sessions."),
        ("totp", "molecule.cli.access.totp:app", "List and reset second factors."),
        ("scim", "molecule.cli.access.scim:app", "Show the users provisioned through SCIM."),
    ),
    "Audit and erase data": (
        ("audit", "molecule.cli.access.audit:app", "List, verify and export the audit log."),
        (
            "erase",
            "molecule.cli.access.erase:erase",
            (
                "Erase or export one person's data.\n\n"
                "Shows a plan and asks before it erases. Executions are found only by a business "
                "key from `options.track`, or by id. Exits with 1 if some data could not be erased."
            ),
        ),
        (
            "retention",
            "molecule.cli.commands.retention:app",
            "Show storage use and purge old executions.",
        ),
    ),
    "Install and operate a cluster": (
        (
            "doctor",
            "molecule.cli.diagnostics.doctor:doctor",
            (
                "Check cluster health and suggest fixes.\n\n"
                "Checks nodes, leadership, network links, clocks, certificates, disks, backups, "
                "triggers, executions and connections. Exits with 1 if any check reports a fault."
            ),
        ),
        (
            "cluster",
            "molecule.cli.commands.cluster:app",
            "Manage cluster status, membership and backups.",
        ),
        ("node", "molecule.cli.commands.node:app", "List, inspect and drain nodes."),
        (
            "server",
            "molecule.cli.server.commands:app",
            "Set up this Linux server as a node under systemd.",
        ),
        (
            "serve",
            "molecule.cli.local.serve:serve",
            (
                "Run one node in the foreground.\n\n"
                "Use this on servers, under systemd or in a container. To try Molecule on one "
                "machine, use `molecule up` instead."
            ),
        ),
        (
            "upgrade",
            "molecule.cli.commands.upgrade:app",
            "Check, monitor and finalize a rolling upgrade.",
        ),
        ("site", "molecule.cli.hybrid.site:app", "Enrol and manage the sites of a hub."),
        (
            "standby",
            "molecule.cli.commands.standby.commands:app",
            "Monitor the standby location, and move the cluster to it.",
        ),
        (
            "network",
            "molecule.cli.network.commands:app",
            "List, probe and export the hosts that processes depend on.",
        ),
        ("ca", "molecule.cli.install.ca:app", "Manage the certificate authority and certificates."),
        (
            "support",
            "molecule.cli.diagnostics.support_bundle:app",
            "Collect diagnostics for a bug report.",
        ),
        (
            "pod",
            "molecule.cli.install.helm_pod_commands:app",
            "Run the Helm chart's tasks inside a pod.",
        ),
    ),
    "Test failover, and other tools": (
        (
            "demo",
            "molecule.demo.command:demo",
            (
                "Run a failover demo on a local cluster.\n\n"
                "The demo breaks nodes while executions are running, then checks that every "
                "execution finished exactly once. Exits with 0 if so, and with 1 otherwise."
            ),
        ),
        (
            "chaos",
            "molecule.chaos.command_line.commands:app",
            "Inject faults and check the cluster's guarantees.",
        ),
        (
            "version",
            "molecule.cli.commands.version:version",
            "Show the Molecule and Python versions.",
        ),
        (
            "completion",
            "molecule.cli.local.completion:completion",
            (
                "Print a completion script for bash, zsh or fish.\n\n"
                "Save the script in the shell's completion folder, and again after each upgrade."
            ),
        ),
    ),
}

app = App(
    name="molecule",
    help="A clustered integration runtime.",
    version=__version__,
    help_epilogue="Commands that change the cluster accept --reason TEXT for the audit log.",
    help_format="plaintext",
    result_action="return_value",
    suppress_keyboard_interrupt=False,
    default_parameter=Parameter(negative="", show_default=False),
)
for _task, _commands in _COMMANDS.items():
    _group = Group.create_ordered(_task)
    for _position, (_name, _place, _help) in enumerate(_commands):
        app.command(_place, name=_name, help=_help, group=_group, sort_key=_position)
app["--help"].group = app["--version"].group = _group


def main(tokens: Sequence[str] | None = None) -> int:
    """Run one command and return its exit code, without raising or printing a traceback."""
    _ensure_streams()
    if tokens is None:
        # Most of a command's objects belong to modules, so a collection would find little garbage.
        gc.set_threshold(_GC_THRESHOLD_OBJECTS)
        code = _run(sys.argv[1:])
        gc.freeze()  # Python also collects when it exits.
    else:
        code = _run(list(tokens))
    # Flush now, because Python overrides the exit code if its own final flush fails.
    for stream in (sys.stdout, sys.stderr):
        _flush(stream)
    return code


def _run(tokens: list[str]) -> int:
    try:
        check_ansible_conflict()
        linux_commands.check(tokens)
        with missed_sites.failing():
            result = app(tokens, exit_on_error=False, print_error=False)
            sys.stdout.flush()
    except KeyboardInterrupt:
        print("stopped", file=sys.stderr)
        return ExitCode.INTERRUPTED
    except BrokenPipeError:
        # The reader closed the pipe, as `head` does.
        return ExitCode.DONE
    except SystemExit:
        raise
    except BaseException as error:  # noqa: BLE001 - a broken invariant is not an `Exception`
        return max(map(_report_failure, _failures(error, tokens)))
    return int(result) if isinstance(result, int) else ExitCode.DONE


def _failures(error: BaseException, tokens: Sequence[str]) -> list[Failure]:
    """Explain an error. A task group wraps its tasks' errors, which does not make them bugs."""
    explained = [_expected_failure(leaf, tokens) for leaf in error_text.leaf_errors(error)]
    failures = list({each.text(): each for each in explained if each is not None}.values())
    if None in explained:
        failures.append(_unexpected_failure(error, tokens))
    return failures


def _expected_failure(error: BaseException, tokens: Sequence[str]) -> Failure | None:
    match error:
        case Failure():
            return error
        case ContextError():
            return from_context_error(error)
        case CycloptsError():
            return _usage_failure(error, tokens)
        case MoleculeError():
            return from_error(error)
        case OSError():
            return _os_failure(error, tokens)
    return None


def check_ansible_conflict(
    discover: Callable[..., Iterable[object]] = Distribution.discover,
) -> None:
    """Raise `Failure` if Ansible's Molecule is installed, because its files mix with ours."""
    if any(True for _ in discover(name="molecule")):
        raise Failure(
            "Ansible's Molecule is installed in the same Python environment",
            why="both are imported as `molecule`, so neither works reliably",
            hint="install molecule-runtime in a separate virtual environment",
            code=ExitCode.WRONG_USAGE,
        )


def _ensure_streams() -> None:
    """Replace closed standard streams with /dev/null, and escape unencodable characters."""
    devnull = Path(os.devnull)
    sys.stdin = sys.stdin or devnull.open(encoding="utf-8")
    sys.stdout = sys.stdout or devnull.open("w", encoding="utf-8")
    sys.stderr = sys.stderr or devnull.open("w", encoding="utf-8")
    if sys.platform == "win32" and not os.environ.get("PYTHONIOENCODING"):
        _use_utf8()
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.errors == "strict":
        sys.stdout.reconfigure(errors="backslashreplace")


def _use_utf8() -> None:
    """Use UTF-8 for redirected streams, for which Windows defaults to a legacy code page."""
    if isinstance(sys.stdin, io.TextIOWrapper) and not sys.stdin.isatty():
        # PowerShell may start a pipe with a byte order mark. A stream that was read cannot change.
        with contextlib.suppress(io.UnsupportedOperation):
            sys.stdin.reconfigure(encoding="utf-8-sig")
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and not stream.isatty():
            stream.reconfigure(encoding="utf-8", errors="backslashreplace", newline="\n")


def _flush(stream: TextIO) -> None:
    """Flush a stream, discarding the output if its pipe or terminal is closed."""
    try:
        stream.flush()
    except OSError:
        devnull = os.open(os.devnull, os.O_WRONLY)
        os.dup2(devnull, stream.fileno())
        os.close(devnull)
        stream.flush()


def _report_failure(failure: Failure) -> int:
    from molecule.cli.client import output

    output.print_status(failure.text())
    return int(failure.code)


def _usage_failure(error: CycloptsError, tokens: Sequence[str]) -> Failure:
    chain = " ".join(error.command_chain or ())
    error.verbose = False
    message = _missing_argument_message(error, tokens) or " ".join(str(error).split())
    form = next((token[2:] for token in tokens if token in _FORMAT_FLAGS), "")
    if form:
        return Failure(
            f"unknown option --{form}", hint=f"use: -o {form}", code=ExitCode.WRONG_USAGE
        )
    hint = f"see: {' '.join(f'molecule {chain} --help'.split())}"
    if isinstance(error, MissingArgumentError) and error.argument is not None:
        next_token = dict(pairwise(tokens))
        option = next((name for name in error.argument.names if name in next_token), "")
        if next_token.get(option, "").startswith("-"):
            hint = f"attach a value that starts with - using =, as in {option}='-value'\n{hint}"
    return Failure(
        message[:1].lower() + message[1:] if message else f"cannot parse {' '.join(tokens)}",
        hint=hint,
        code=ExitCode.WRONG_USAGE,
    )


def _os_failure(error: OSError, tokens: Sequence[str]) -> Failure:
    """Convert an unhandled `OSError`, such as a denied file or a full disk, into a `Failure`."""
    why = error.strerror or str(error)
    if error.filename is not None:
        hint = "fix the problem or use another path, then retry the command"
        return Failure(f"{_command_name(tokens)} failed", why=f"{error.filename}: {why}", hint=hint)
    if isinstance(error, FileNotFoundError):
        return Failure("the current directory no longer exists", hint="change to another directory")
    return Failure(
        f"{_command_name(tokens)} was interrupted by an operating system error",
        why=why,
        hint="check whether the command took effect before you retry it",
        code=ExitCode.OUTCOME_UNKNOWN,
    )


def _missing_argument_message(error: CycloptsError, tokens: Sequence[str]) -> str:
    """Describe a missing argument by its name in the help, or return "" for other errors."""
    if not isinstance(error, MissingArgumentError) or error.argument is None:
        return ""
    name = error.argument.name
    if any(token.startswith(name) for token in tokens):
        return ""
    shown = name.lstrip("-").upper() if error.argument.field_info.is_positional else name
    return f"molecule {' '.join(error.command_chain or ())} needs {shown}"


def _command_name(tokens: Sequence[str]) -> str:
    return " ".join(["molecule", *tokens[:2]])


def _unexpected_failure(error: BaseException, tokens: Sequence[str]) -> Failure:
    from molecule.cli.client import internal_errors

    for token in tokens:
        # Bytes that are not UTF-8 arrive as lone surrogates, which cannot be sent.
        if any("\ud800" <= character <= "\udfff" for character in token):
            raw = os.fsencode(token)
            return Failure(f"{raw!r} is not valid UTF-8", code=ExitCode.WRONG_USAGE)
    return internal_errors.from_exception(f"{_command_name(tokens)} failed unexpectedly", error)


if __name__ == "__main__":
    sys.exit(main())
