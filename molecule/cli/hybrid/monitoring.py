"""The `molecule site` commands that show sites and the lists across them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import SHARED, CommonOptions, PageOptions, non_empty
from molecule.cli.hybrid import site_output
from molecule.cli.hybrid.enrolment import parse_labels
from molecule.client import routes
from molecule.client.routes import Route

_Labels = Annotated[
    tuple[str, ...], Parameter(help="Only sites with this label, as KEY=VALUE. Can be repeated.")
]
_Site = Annotated[str, Parameter(help="Only this site.")]


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class _Filters:
    environment: str = ""
    """Only this environment."""
    process: str = ""
    """Only this process."""
    label: _Labels = ()


_ACTION: Final = "read sites"
_NO_FILTERS: Final = _Filters()
_FIRST_PAGE: Final = PageOptions()


def list_(*, label: _Labels = (), shared: CommonOptions = SHARED) -> None:
    """List a hub's sites. On a site, show its link to the hub and what it shares."""
    call = routes.LIST_SITES.request(_ACTION, query=_label_query(label))
    _show(shared, call, site_output.print_sites)


def show(
    name: Annotated[str, Parameter(help="Name of the site. Not needed on a site.")] = "",
    *,
    shared: CommonOptions = SHARED,
) -> None:
    """Show a site's link, health, usage, deployments and recent executions."""
    name = name or shared.site or ""
    if name and _is_hub(shared):
        _show(shared, routes.GET_SITE.request(_ACTION, name), site_output.print_site)
    else:
        list_(shared=shared)


def executions(
    name: _Site = "",
    *,
    state: Annotated[str, Parameter(help="Only these states, separated by commas.")] = "",
    filters: _Filters = _NO_FILTERS,
    page: PageOptions = _FIRST_PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the recent executions that sites report, with parked and failed ones first."""
    query = {**_query(name, filters, page, shared), **non_empty(state=state)}
    _show_across(shared, routes.LIST_SITE_EXECUTIONS, query, site_output.print_executions)
    if shared.output == "table":
        output.print_status(
            "sites report only recent executions; to search one site completely, run "
            "`molecule execution list --site NAME`"
        )


def alerts(
    name: _Site = "",
    *,
    filters: _Filters = _NO_FILTERS,
    page: PageOptions = _FIRST_PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the alerts that are firing at sites."""
    query = _query(name, filters, page, shared)
    _show_across(shared, routes.LIST_SITE_ALERTS, query, site_output.print_alerts)


def usage(
    name: _Site = "",
    *,
    filters: _Filters = _NO_FILTERS,
    page: PageOptions = _FIRST_PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the execution counts of each process at each site."""
    query = _query(name, filters, page, shared)
    _show_across(shared, routes.LIST_SITE_USAGE, query, site_output.print_usage)


def _query(
    name: str, filters: _Filters, page: PageOptions, shared: CommonOptions
) -> dict[str, str]:
    site = name or shared.site or ""
    return {
        **non_empty(site=site, environment=filters.environment, process=filters.process),
        **_label_query(filters.label),
        **page.query(),
    }


def _label_query(pairs: Sequence[str]) -> dict[str, str]:
    return {f"label.{key}": value for key, value in parse_labels(pairs).items()}


def _get(shared: CommonOptions, call: ApiRequest) -> Any:
    # The hub itself has these views, so `--site` selects a site and relays nothing.
    return replace(shared, site=None).request(call)


def _is_hub(shared: CommonOptions) -> bool:
    page = _get(shared, routes.LIST_SITES.request(_ACTION, query={"limit": "1"}))
    return bool(page["role"] == "hub")


def _show(shared: CommonOptions, call: ApiRequest, as_table: Callable[[Any], None]) -> None:
    view = _get(shared, call)
    if shared.output == "table":
        as_table(view)
    else:
        output.show(view, form=shared.output)


def _show_across(
    shared: CommonOptions, route: Route, query: Mapping[str, str], as_table: Callable[[Any], None]
) -> None:
    def print_page(page: Any) -> None:
        as_table(page)
        if page["next"]:
            output.print_status(f"more results are available; add --cursor {page['next']}")
        if page["stale_sites"]:
            output.print_status(f"no current data from {site_output.some(page['stale_sites'])}")
        elif not page["items"] and not _is_hub(shared):
            output.print_status("this cluster is not a hub; see `molecule site list`")

    _show(shared, route.request(_ACTION, query=query), print_page)
