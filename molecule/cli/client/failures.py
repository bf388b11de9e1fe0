"""Exit codes and user-facing errors that say what failed, why, and what to do next.

Invariant: the exit code is 3 whenever an operation may have taken effect without confirmation.
"""

from enum import IntEnum
from typing import Any, Final
from urllib.parse import unquote

from molecule.client.errors import ContextError
from molecule.model.errors import MoleculeError


class ExitCode(IntEnum):
    """The exit status of a command."""

    DONE = 0
    FAILED = 1
    WRONG_USAGE = 2
    OUTCOME_UNKNOWN = 3
    DIFFERENT = 4
    """Not an error: a plan contains changes, or two versions differ."""
    INTERRUPTED = 130


class Failure(Exception):
    """An error that ends a command, with what failed, why, and a hint on what to do next.

    Each part is one sentence or several lines.
    """

    def __init__(
        self,
        what: str,
        *,
        why: str = "",
        hint: str = "",
        code: ExitCode = ExitCode.FAILED,
        is_retryable: bool = False,
    ) -> None:
        super().__init__(what)
        self.what = what
        self.why = why
        self.then = hint
        self.code = code
        self.is_retryable = is_retryable
        """Whether the same request may succeed later, such as after an election."""
        self.problem = ""
        """The error code that the node returned, or an empty string for local errors."""
        self.not_before_ms = 0
        """The cluster time from which the node accepts the request, if it came too early."""

    def text(self) -> str:
        """Format the error for stderr."""
        parts = [f"error: {self.what}"]
        if self.why:
            parts.append(_format_section("why", self.why))
        if self.then:
            parts.append(_format_section("next", self.then))
        return "\n".join(parts)


_HINTS: Final = {
    "sites_incomplete": (
        "unless the hub will deliver it, fix the cause, then repeat the command with --site NAME "
        "for the others"
    ),
    "unauthenticated": (
        "sign in with: molecule login\nor check MOLECULE_TOKEN and the token file configured in "
        "{context}"
    ),
    "forbidden": "ask an administrator for this permission, or use a token that has it",
    "not_found": "{elsewhere}see what exists with: {list}",
    "key_conflict": "use a new --key for different input, or send the original input again",
    "too_old": "search the history for the original execution before you submit with a new --key",
    "wrong_state": "check its current state with: {show}",
    "invalid_process": "fix the listed errors and apply again",
    "credential_not_approved": "correct the address, or ask an administrator to approve it",
    "approval_required": "see the pending requests with: molecule promotion list",
    "checks_failed": "fix the listed problems; `molecule process test` and `lint` show them too",
    "replay_not_accepted": "see examples of the differences with: molecule process replay",
    "tests_required": "add test cases under tests/, and pass that repository with --file",
    "overloaded": "wait, then retry the command",
    "witness_node": "add a full voter to the context, or start one",
    "draining": "retry the command; another node will handle it",
    "storage_full": "free disk space on the voters, then retry the command",
    "no_leader": "nothing was changed; check `molecule cluster status`, then retry the command",
    "internal": "search the gateway log for request {request}",
}
"""Hints by error code. Other codes get a generic hint derived from the problem's flags."""

_NOUNS: Final = {
    "executions": "execution",
    "processes": "process",
    "environments": "environment",
    "promotions": "promotion",
    "nodes": "node",
    "cluster": "node",
    "connections": "connection",
    "triggers": "trigger",
    "queues": "queue",
    "tables": "table",
    "deadletters": "deadletter",
    "approvals": "approval",
    "credentials": "credential",
    "routes": "route",
    "alerts": "alert",
    "bulk-actions": "bulk",
    "tokens": "token",
    "users": "user",
    "sessions": "session",
    "roles": "role",
}
"""The CLI command group for the first segment of each API path."""

_IN_ENVIRONMENTS: Final = (
    *("connections", "triggers", "queues", "tables", "credentials", "routes"),
)
"""Resources whose paths continue with an environment and a name."""

_JOIN_HINTS: Final = dict.fromkeys(
    ("unauthenticated", "forbidden"),
    "create a join token for this node with: molecule cluster token",
)
"""Hints for a join request, where these errors refer to the join token and not the API token."""

_TOKEN_VARIABLE_HINTS: Final = {
    "unauthenticated": (
        "set MOLECULE_TOKEN to a new token from `molecule token create`, or unset it"
    ),
}
"""Hints for a token from the environment, which signing in would not replace."""

_PROMOTION_HINTS: Final = {
    "invalid_process": (
        "add the missing settings to the environment's file, deploy it with `molecule apply "
        "--settings-only`, then retry the command\nor promote in `molecule console`, which asks "
        "for the connections"
    ),
}
"""Hints for a promotion or rollback into an environment that lacks required settings."""


def from_problem(
    action: str,
    problem: dict[str, Any],
    *,
    context: str,
    path: str = "",
    uses_token_variable: bool = False,
) -> Failure:
    """Convert the problem document that a node returned for `path` into a `Failure`."""
    from molecule.client import routes  # It imports the HTTP library, which `--help` avoids.

    findings = problem.get("findings") or ()
    why = "\n".join(_format_finding(finding) for finding in findings) or str(
        problem.get("detail", "")
    )
    is_definite = problem.get("definite", False)
    key = problem.get("idempotency_key")
    commands = _hint_commands(path.removeprefix(routes.PREFIX))
    hints = _HINTS | _TOKEN_VARIABLE_HINTS if uses_token_variable else dict(_HINTS)
    if "permission" not in problem:
        del hints["forbidden"]  # No permission would help, as with approving one's own request.
    if not commands:
        del hints["not_found"], hints["wrong_state"]
    if path == routes.JOIN.path():
        hints |= _JOIN_HINTS
    if path.rpartition("/")[2] in (routes.PROMOTE.verb, routes.ROLL_BACK.verb):
        hints |= _PROMOTION_HINTS
        if findings and problem.get("code") == "invalid_process":
            why = "\n".join(map(_format_setting, findings))
            problem = {**problem, "title": "the environment is not ready for this version"}
    advice = hints.get(str(problem.get("code")), "")
    if not is_definite and advice.startswith("nothing was changed"):
        advice = ""  # The request may have taken effect on a node that was tried earlier.
    if not is_definite and key:
        advice = f"retry with --key {key}; if the request was accepted, you get the same execution"
    elif not advice and problem.get("limit"):
        advice = f"stay within {problem['limit']}, or raise that limit in the node configuration"
    elif not advice and not is_definite:
        advice = "check whether the command took effect before you retry it"
    elif not advice and problem.get("retryable"):
        advice = "nothing was changed; wait, then retry the command"
    failure = Failure(
        f"{action}: {problem.get('title', 'refused')}",
        why=why,
        hint=advice.format(context=context, request=problem.get("request", "?"), **commands),
        code=ExitCode.FAILED if is_definite else ExitCode.OUTCOME_UNKNOWN,
        is_retryable=bool(problem.get("retryable")),
    )
    failure.problem = str(problem.get("code", ""))
    failure.not_before_ms = int(problem.get("not_before_ms", 0))
    return failure


def from_error(error: MoleculeError) -> Failure:
    """Convert a `MoleculeError` raised in this process into a `Failure`."""
    code = ExitCode.FAILED if error.definite else ExitCode.OUTCOME_UNKNOWN
    return Failure(error.code.replace("_", " "), why=error.message, code=code)


def from_context_error(error: ContextError) -> Failure:
    """Convert an error in the context file or its variables into a `Failure`."""
    code = ExitCode.WRONG_USAGE if error.is_usage else ExitCode.FAILED
    return Failure(error.what, why=error.why, hint=error.hint, code=code)


def _hint_commands(path: str) -> dict[str, str]:
    """Return hint placeholders: the commands that list and show the resource at `path`, if any."""
    first, _, rest = path.partition("/")
    if first == "replications":
        environment, process = map(unquote, rest.split("/")[:2])
        status = f"molecule replication status {process} --environment {environment}"
        listing = status if rest.count("/") > 1 else "molecule process list"
        return {"list": listing, "show": status, "elsewhere": ""}
    if first == "syncs" and rest:
        environment, process = map(unquote, rest.split("/")[:2])
        records = f"molecule sync records {process} --environment {environment}"
        listing = records if rest.endswith("/resolve") else "molecule sync list"
        return {"list": listing, "show": records, "elsewhere": ""}
    noun = _NOUNS.get(first)
    if noun is None:
        return {}
    if rest.startswith("postmortems"):
        command = "molecule cluster postmortem"
        return {"list": command, "show": command, "elsewhere": ""}
    # A submission: the missing resource is the process.
    if first == "executions" and not rest:
        noun = "process"
    parts, elsewhere = [unquote(part) for part in rest.split("/")], ""
    name = parts[-1 if first == "cluster" else 0]
    if first in _IN_ENVIRONMENTS and len(parts) > 1:
        name = f"{parts[1]} --environment {parts[0]}"
        elsewhere = f"if it is not in {parts[0]}, pass its --environment; "
    show = f"molecule {noun} show {name}".rstrip()
    return {"list": f"molecule {noun} list", "show": show, "elsewhere": elsewhere}


def _format_section(name: str, text: str) -> str:
    first, *others = text.splitlines()
    return "\n".join([f"  {name + ':':6}{first}", *(f"        {line}" for line in others)])


def _format_setting(finding: dict[str, Any]) -> str:
    """Describe a finding about an environment's stored settings, which have no lines to cite."""
    section, _, name = str(finding.get("where", "")).partition(".")
    if section == "connections":
        return f"the connection {name} is not set up: {finding['what']}"
    if section == "values":
        return f"the value {name} {finding['what']}"
    return _format_finding(finding)


def _format_finding(finding: dict[str, Any]) -> str:
    location = f"{finding.get('file')}:{finding.get('line')}:{finding.get('column')}"
    where = f" {finding['where']}:" if finding.get("where") else ""
    hint = f" ({finding['hint']})" if finding.get("hint") else ""
    code = f" [{finding['code']}]" if finding.get("code") else ""
    return f"{location}{where} {finding.get('what')}{hint}{code}"
