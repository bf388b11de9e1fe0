"""The `molecule environment quota` and `molecule environment promotion` commands."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Annotated, Any, Final

from cyclopts import Parameter
from pydantic import ByteSize, TypeAdapter, ValidationError

from molecule.cli.access.environment import EnvironmentName, print_environment
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty, parse_duration_ms
from molecule.client import routes
from molecule.client.routes import Route

_LIMITS: Final = ("running", "backlog", "rate", "storage_bytes")
_CONDITIONS: Final = ("approval", "tests", "lint", "owner", "deployer")
_Reason = Annotated[str, Parameter(help="Reason, which is recorded in the audit log.")]


def quota(
    environment: EnvironmentName,
    *,
    running: Annotated[int | None, Parameter(help="Executions that may run at once.")] = None,
    backlog: Annotated[int | None, Parameter(help="Unfinished executions.")] = None,
    rate: Annotated[str, Parameter(help="Submission rate, such as 100/s or 500/10m.")] = "",
    storage: Annotated[str, Parameter(help="Stored data, such as 500MB or 10GiB.")] = "",
    clear: Annotated[bool, Parameter(help="Remove the quotas that are not named.")] = False,
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Change an environment's quotas. A value of 0 removes one."""
    body: dict[str, Any] = {"running": running, "backlog": backlog}
    body |= parse_rate(rate) if rate else {}
    body |= {"storage_bytes": _parse_size(storage)} if storage else {}
    cleared = dict.fromkeys(_LIMITS * clear, 0)
    _update(environment, routes.SET_QUOTA, cleared, body, reason=reason, shared=shared)


def promotion(
    environment: EnvironmentName,
    *,
    approval: Annotated[
        bool | None,
        Parameter(negative="--no-approval", help="Require an approver other than the author."),
    ] = None,
    tests: Annotated[
        bool | None, Parameter(negative="--no-tests", help="Require passing process tests.")
    ] = None,
    lint: Annotated[
        bool | None, Parameter(negative="--no-lint", help="Require a lint without warnings.")
    ] = None,
    owner: Annotated[
        bool | None, Parameter(negative="--no-owner", help="Require an owner for each process.")
    ] = None,
    deployer: Annotated[
        bool | None,
        Parameter(negative="--no-deployer", help="Require approval of a designer's changes."),
    ] = None,
    clear: Annotated[bool, Parameter(help="Remove the conditions that are not named.")] = False,
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Change the conditions for deploying to an environment."""
    body = {"approval": approval, "tests": tests, "lint": lint, "owner": owner}
    body["deployer"] = deployer
    cleared = dict.fromkeys(_CONDITIONS * clear, False)
    _update(environment, routes.SET_PROMOTION_RULE, cleared, body, reason=reason, shared=shared)


def _update(
    environment: str,
    route: Route,
    cleared: Mapping[str, Any],
    options: Mapping[str, Any],
    *,
    reason: str,
    shared: CommonOptions,
) -> None:
    """Send the options that were given, or only show the environment if there are none."""
    body = {**cleared, **{name: value for name, value in options.items() if value is not None}}
    request = routes.GET_ENVIRONMENT.request(f"show {environment}", environment)
    if body:
        action = f"set the {route.verb.replace('-', ' ')} of {environment}"
        body |= non_empty(reason=reason)
        request = route.request(action, environment, body=body)
        request = replace(request, rolls_out=route is routes.SET_PROMOTION_RULE)
    print_environment(request, shared)


def parse_rate(text: str) -> dict[str, int]:
    """Convert a `--rate` such as `500/10m` to the fields of a request."""
    count, _, period = text.partition("/")
    if not count.isdecimal() or not (period or count == "0"):
        hint = "use a value such as 100/s or 500/10m"
        raise Failure(f"--rate {text} is not a valid rate", hint=hint, code=ExitCode.WRONG_USAGE)
    period = period if period[:1].isdigit() else f"1{period or 's'}"
    return {"rate": int(count), "rate_per_ms": parse_duration_ms(period, "--rate")}


def _parse_size(text: str) -> int:
    try:
        return int(TypeAdapter(ByteSize).validate_python(text))
    except ValidationError:
        raise Failure(
            f"--storage {text} is not a valid size",
            hint="use a value such as 500MB or 10GiB",
            code=ExitCode.WRONG_USAGE,
        ) from None
