"""The `http` protocol of connector files, whose requests are written like those of a sync side."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import Operation
from molecule.component.conversions import stored_rows
from molecule.component.conversions.filter_values import ListStyles
from molecule.component.imported_api import RECORD, ApiOperation, Declared
from molecule.component.registry import profile_protocol, spec_of
from molecule.component.spec import Field, Spec
from molecule.connector_base.http import empty_filters, profile_templates, stored_values
from molecule.connector_base.http.profile_records import CHANGES, OPTIONAL, PAGES_MAX
from molecule.connector_base.http.responses import body_errors
from molecule.connector_base.http.saving.step import SAVE_SPEC, RecordSave
from molecule.connectors.http.paginate import HttpPaginate
from molecule.connectors.http.profiles import checks, requests
from molecule.connectors.http.profiles.lists import ProfileList
from molecule.connectors.http.profiles.records import RecordGet, RecordWrite
from molecule.connectors.http.request import HttpRequest
from molecule.connectors.http.sync.lines import CHILD_SETTINGS
from molecule.connectors.http.sync.settings import SETTINGS
from molecule.connectors.http.sync.side import RestSide

_FILTERS: Final = Field.texts("Further names that a step's `query` may have.", required=False)
_LIST_STYLES: Final = Field.text_map("How each query parameter takes several values.")
_RECORD: Final = {
    **CHILD_SETTINGS,
    **SETTINGS,
    "filters": _FILTERS,
    "list_styles": _LIST_STYLES,
    # A record type that cannot be listed still has its other steps.
    **{name: replace(SETTINGS[name], required=False) for name in ("list", "by")},
}
_OPERATION: Final = {
    **(SETTINGS["list"].parts or {}),
    "path": Field.template("Request path, relative to `base_url`."),
    "result": Field.expression("Expression on the response.", required=False, of_answer=True),
    "atomic": body_errors.ATOMIC,
    "idempotency_key": Field.any("Where the request carries its effect key."),
    "filters": _FILTERS,
    "list_styles": _LIST_STYLES,
    "id": Field.text("Field that identifies an item of a paged operation.", required=False),
    "fail_on_repeats": SETTINGS["fail_on_repeats"],
    "columns_from": Field.text(
        "Input with the SQL query of a paged operation whose rows lack their null columns.",
        required=False,
    ).added_in("0.9.0"),
}
_PAGED: Final = {
    "query": Field.template("Further query parameters, such as filters.", default={}),
    "pages_max": PAGES_MAX,
    "rows": stored_rows.ROWS,
}
_OPTIONS: Final = {
    "list": {**_PAGED, **CHANGES},
    "find": _PAGED,
    "get": {"optional": OPTIONAL},
}


@profile_protocol("http")
class HttpProfiles:
    """Creates the steps of profiles that use an `http` connection."""

    def settings(self, operation: ApiOperation) -> Mapping[str, Field]:
        """Return the settings of a REST side, or those of one of its requests."""
        return _RECORD if RECORD in operation.binding else _OPERATION

    def check(self, operation: ApiOperation, declared: Declared) -> None:
        """Check the requests of a step."""
        ListStyles(declared.settings.text_map("list_styles"))
        if operation.binding.get("action") == "save":
            return  # It sends the requests of the other actions.
        if RECORD in operation.binding:
            checks.check_record(operation, declared.settings)
        else:
            settings = {name: declared.settings.anything(name) for name in _OPERATION}
            profile_templates.check_operation(operation, settings)
            checks.check_first("the operation", declared.settings)

    def spec(self, operation: ApiOperation) -> Spec:
        """Return the step's options."""
        action = operation.binding.get("action", "")
        if action == "save":
            return SAVE_SPEC
        is_paged = action in ("list", "find") or "by" in operation.binding
        options = _OPTIONS.get(action, _PAGED if is_paged else {})
        options = stored_values.FIELDS if action in ("create", "update") else options
        options = {**options, **empty_filters.setting(operation, has_filters=is_paged)}
        return replace(
            spec_of(HttpPaginate if is_paged else HttpRequest),
            fields={name: one for name, one in options.items() if name not in operation.inputs},
            example=None,
            over_http=True,
            reads_current=action in _OPTIONS,
        )

    def build(self, operation: ApiOperation, declared: Declared, config: Config) -> Operation:
        """Create the step."""
        action = operation.binding.get("action", "")
        if action in ("list", "find") or "by" in operation.binding:
            return ProfileList(operation, declared, config)
        if action == "save":
            return RecordSave(operation, declared, config, RestSide)
        if not action:
            return requests.ProfileRequest(operation, declared, config)
        return (RecordGet if action == "get" else RecordWrite)(operation, declared, config)
