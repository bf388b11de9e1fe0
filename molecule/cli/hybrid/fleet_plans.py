"""Show the plan of a change to the fleet, and ask if it would repeat work or drop a site."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli.client import options, output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import CommonOptions

Plan = Annotated[
    bool,
    Parameter(help="Only show what each site and the hub would gain, lose or repeat.", negative=()),
]
Yes = Annotated[bool, Parameter(help="Do not ask if the change would repeat work or drop a site.")]


def show(request: ApiRequest, shared: CommonOptions) -> None:
    """Print a plan."""
    plan = shared.request(request)
    if shared.output != "table":
        output.show(plan, form=shared.output)
    else:
        print("\n".join(_lines(plan)) or "no site gains or loses a process")


def confirm(
    request: ApiRequest,
    question: str,
    shared: CommonOptions,
    *,
    assume_yes: bool,
    asks_without_plan: bool = False,
) -> bool:
    """Ask if the plan needs a confirmation. Returns whether the plan was printed."""
    if assume_yes:
        return False
    try:
        plan = shared.request(request)
    except Failure as failure:
        # The change itself reports a wrong name, and is held whether or not it was planned. Adding
        # a site needs another permission than labelling.
        if failure.problem not in ("not_found", "forbidden"):
            raise
        options.confirm(question, assume_yes=not asks_without_plan)
        return False
    if not plan["needs_confirmation"]:
        return False
    output.print_status("\n".join(_lines(plan)))
    options.confirm(question, assume_yes=False)
    return True


def report(result: Any, *, was_shown: bool) -> None:
    """Print the plan that the hub has carried out, and the commands that follow from it."""
    plan = result["plan"]
    for line in () if was_shown else _lines(plan):
        output.print_status(line)
    for row in plan["changes"]:
        target = f"{row['site']} --environment {row['environment']}"
        if row["repeats"]:
            output.print_status(
                f"to start the held triggers: molecule site start {target} --from now "
                "(or beginning)"
            )
        if row["keeps_running"]:
            output.print_status(
                f"to stop the work at {row['site']}: molecule site forget {target} --pause"
            )


def _lines(plan: Any) -> Iterator[str]:
    """Yield each effect once, with the sites to which it applies."""
    sites = defaultdict[tuple[str, str], list[str]](list)
    for row in plan["changes"]:
        for effect in _effects(row):
            sites[row["environment"], effect].append(row["site"])
    for (environment, effect), names in sites.items():
        yield output.escape_control_characters(f"{environment} at {', '.join(names)}: {effect}")
    for warning in plan["warnings"]:
        yield f"warning: {warning}"


def _effects(row: Any) -> Iterator[str]:
    for kind in ("gains", "loses"):
        if row[kind]:
            yield f"{kind} {', '.join(row[kind])}"
    if row["keeps_running"]:
        yield f"is dropped, but keeps running {', '.join(row['keeps_running'])}"
    for each in row["repeats"]:
        yield f"would repeat the work of {each['process']}, whose trigger is held: {each['reason']}"
    for each in row["may_repeat"]:
        yield f"warning: may repeat the work of {each['process']}: {each['reason']}"
