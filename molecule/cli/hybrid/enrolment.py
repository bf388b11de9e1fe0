"""The `molecule site` commands that enrol, label and remove sites, and withdraw their orders."""

import shlex
from collections.abc import Sequence
from dataclasses import asdict
from typing import Annotated, Any, Literal

from cyclopts import Parameter

from molecule.cli.access.outbound import NO_ENTRIES, Entries
from molecule.cli.access.password_input import read_password
from molecule.cli.client import options, output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.cli.hybrid import fleet_plans, site_output
from molecule.client import routes
from molecule.model.settings.named_policies import POLICIES, PolicyName

_Name = Annotated[str, Parameter(help="Name of the site.")]
_Yes = Annotated[bool, Parameter(help="Skip the confirmation prompt.")]


def add(
    name: _Name,
    *,
    label: Annotated[tuple[str, ...], Parameter(help="KEY=VALUE. Can be repeated.")] = (),
    lifetime: Annotated[str, Parameter(help="How long the token is valid. Default: 1d.")] = "1d",
    renew: Annotated[
        bool, Parameter(help="Issue a new token for an existing site, keeping its settings.")
    ] = False,
    keep_overrides: Annotated[
        bool, Parameter(help="Give the site the overrides of a removed site of this name.")
    ] = False,
    environment: Annotated[
        tuple[str, ...],
        Parameter(
            help="Environment that the site will run. The printed command gives it an empty "
            "allow list, and the site refuses all others. Can be repeated.",
            negative=(),
        ),
    ] = (),
    plan: fleet_plans.Plan = False,
    yes: fleet_plans.Yes = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Add a site to this hub, and print its one-time enrolment token."""
    body = {
        "name": name,
        "labels": parse_labels(label),
        "lifetime_ms": options.parse_duration_ms(lifetime, "--lifetime"),
        "renew": renew,
        **({"keep_overrides": True} if keep_overrides else {}),
    }
    planned = _plan_labels(name, {"labels": body["labels"]})
    if plan:
        fleet_plans.show(planned, shared)
        return
    # Only a label can attach a new site.
    was_shown = fleet_plans.confirm(planned, f"Add {name}?", shared, assume_yes=yes or not label)
    request = routes.ADD_SITE.request(f"add site {name}", body=body)
    if added := send(request, shared):
        if label:
            fleet_plans.report(added, was_shown=was_shown)
        output.print_status(
            f"site {name} will dial {', '.join(added['addresses'])}\nits token works once, until "
            f"{output.format_timestamp(added['expires_at_ms'])}; run this at the site:"
        )
        flags = "".join(f" --environment {shlex.quote(one)}" for one in environment)
        print(f"molecule site connect {added['token']}{flags}")
        choices = "".join(f"\n  {key:<9} {each.summary}" for key, each in POLICIES.items())
        output.print_status(
            f"with `--policy NAME`, the site chooses what this hub may do:{choices}"
        )


def connect(
    token: Annotated[
        str,
        Parameter(
            help="Token from `molecule site add`, or - to read it from standard input. Omit it "
            "to change --hub or --proxy of an enrolled site.",
            allow_leading_hyphen=True,
        ),
    ] = "",
    *,
    hub: Annotated[
        tuple[str, ...],
        Parameter(
            help="HOST:PORT to dial instead of the hub's own addresses, or `auto` to use those "
            "again. Can be repeated."
        ),
    ] = (),
    proxy: Annotated[
        str | None,
        Parameter(
            help="CONNECT proxy as http://[USER:PASSWORD@]HOST:PORT, `none`, or `auto` (default) "
            "to follow the nodes' HTTPS_PROXY. With - the URL is read from standard input.",
            allow_leading_hyphen=True,
        ),
    ] = None,
    environment: Annotated[
        tuple[str, ...],
        Parameter(
            help="Before connecting, restrict this environment to --host, --file-root and the "
            "other entries. This replaces its allow list. Can be repeated.",
            negative=(),
        ),
    ] = (),
    policy: Annotated[
        PolicyName | None,
        Parameter(
            help="What the hub may see and do, in all environments. Default: the present policy, "
            "which is `standard` on a new cluster."
        ),
    ] = None,
    entries: Entries = NO_ENTRIES,
    shared: CommonOptions = SHARED,
) -> None:
    """Connect this cluster to a hub as a site."""
    if entries != NO_ENTRIES and not environment:
        raise Failure(
            "an allow list needs an environment",
            hint="add --environment with the name that the hub deploys, such as prod",
            code=ExitCode.WRONG_USAGE,
        )
    body: dict[str, Any] = {}
    if token:
        body["token"] = read_password("token") if token == "-" else token  # noqa: S105
    if hub:
        body["addresses"] = [] if hub == ("auto",) else list(hub)
    if proxy is not None:
        url = read_password("proxy URL") if proxy == "-" else proxy
        body["proxy"] = "" if url == "auto" else url
    if policy is not None:
        # Set before the link opens, so that the hub never has more than the operator chose.
        action = f"set the site's policy to {policy}"
        shared.request(routes.SET_SITE_POLICY.request(action, body={"policy": policy}))
        output.print_status(action)
    for name in environment:
        _restrict(name, entries, shared)
    if site := send(routes.CONNECT_TO_HUB.request("connect to the hub", body=body), shared):
        print(f"connected to the hub as site {site['site']}")
    try:
        page = shared.request(routes.LIST_SITES.request("read the site's trust"))
    except Failure:
        output.print_status("warning: run `molecule site list` to see how far the hub is trusted")
    else:
        site_output.print_trust_warnings(page)


def _restrict(environment: str, entries: Entries, shared: CommonOptions) -> None:
    """Replace an environment's allow list, unless the context is a hub's by mistake."""
    if shared.request(routes.LIST_SITES.request("read the cluster's role"))["role"] == "hub":
        raise Failure(
            "this cluster is a hub, so its allow lists were not changed",
            hint="run the command at the site, selecting it with --context",
        )
    action = f"set the allow list of {environment}"
    shared.request(routes.SET_ALLOW_LIST.request(action, environment, body=asdict(entries)))
    output.print_status(action)


def disconnect(*, yes: _Yes = False, shared: CommonOptions = SHARED) -> None:
    """Disconnect this site from its hub. Its processes keep running."""
    options.confirm("Disconnect from the hub? Reconnecting needs a new token.", assume_yes=yes)
    request = routes.DISCONNECT_FROM_HUB.request("disconnect from the hub")
    if site := send(request, shared):
        print(f"disconnected; the hub lists the site until `molecule site remove {site['site']}`")


def label(
    name: _Name,
    *labels: Annotated[str, Parameter(help="Labels to set, as KEY=VALUE.")],
    remove: Annotated[tuple[str, ...], Parameter(help="Key to remove. Can be repeated.")] = (),
    plan: fleet_plans.Plan = False,
    yes: fleet_plans.Yes = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Set or remove labels of a site."""
    body = {"labels": parse_labels(labels), "remove": list(remove)}
    planned = _plan_labels(name, body)
    if plan:
        fleet_plans.show(planned, shared)
        return
    was_shown = fleet_plans.confirm(planned, f"Label {name}?", shared, assume_yes=yes)
    request = routes.LABEL_SITE.request(f"label site {name}", name, body=body)
    if site := send(request, shared):
        fleet_plans.report(site, was_shown=was_shown)
        pairs = " ".join(f"{key}={value}" for key, value in site["labels"].items())
        print(f"site {name} has {pairs or 'no labels'}")


def _plan_labels(name: str, body: dict[str, Any]) -> ApiRequest:
    return routes.PLAN_SITE_LABELS.request(f"plan the labels of site {name}", name, body=body)


def remove(name: _Name, *, yes: _Yes = False, shared: CommonOptions = SHARED) -> None:
    """Remove a site from this hub, and revoke its access at once."""
    options.confirm(
        f"Remove site {name} with its attachments, credentials and grants?", assume_yes=yes
    )
    if send(routes.REMOVE_SITE.request(f"remove site {name}", name), shared):
        print(f"removed site {name}; it keeps running on its own")


def withdraw(
    site: _Name,
    kind: Annotated[
        Literal["process", "trigger", "connection"], Parameter(help="What was paused or resumed.")
    ],
    name: Annotated[str, Parameter(help="Name of the process or the connection.")],
    *,
    environment: Annotated[str, Parameter(help="Environment of the order.")],
    shared: CommonOptions = SHARED,
) -> None:
    """Withdraw a pause or a resume that a site has not applied."""
    body = {"environment": environment, "kind": kind, "name": name}
    request = routes.WITHDRAW_ORDER.request(f"withdraw the order for {name}", site, body=body)
    if order := send(request, shared):
        print(f"withdrew the {order['action']} of {kind} {name}; {site} keeps its current state")


def send(request: ApiRequest, shared: CommonOptions) -> Any:
    """Return the response for the caller to describe, or print it as JSON or YAML."""
    if shared.output != "table":
        shared.request_and_print(request)
        return None
    return shared.request(request)


def parse_labels(pairs: Sequence[str]) -> dict[str, str]:
    """Return the labels that are written as KEY=VALUE."""
    for pair in pairs:
        if "=" not in pair:
            raise Failure(
                f"{pair} is not a label",
                hint="write KEY=VALUE, such as region=eu",
                code=ExitCode.WRONG_USAGE,
            )
    return dict(pair.split("=", 1) for pair in pairs)
