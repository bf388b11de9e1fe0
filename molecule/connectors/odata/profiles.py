"""Run the record types and operations of a profile with the generic OData operations."""

import types
from collections.abc import Mapping
from dataclasses import replace
from functools import cache
from typing import Any, Final, cast

from molecule.component.config import Config
from molecule.component.contract import CallContext, Operation, Reply, Request, StepContext
from molecule.component.conversions import stored_rows
from molecule.component.conversions.declared_values import has_own_type
from molecule.component.data_flow import Extent
from molecule.component.imported_api import RECORD, ApiOperation, Declared, FieldUse
from molecule.component.registry import Component, profile_protocol
from molecule.component.spec import Field, Spec
from molecule.component.writes import Writes
from molecule.connector_base.http import empty_filters, profile_templates, stored_values
from molecule.connector_base.http.profile_records import (
    CHANGES,
    OPTIONAL,
    PAGES_MAX,
    RecordFields,
    StepInputs,
    cursor_settings,
    selected_fields,
)
from molecule.connector_base.http.saving.step import SAVE_SPEC, RecordSave
from molecule.connector_base.http.stored_values import StoredValues, is_checked
from molecule.connector_base.http.untracked_fields import UntrackedFields
from molecule.connector_base.support import saved_cursors
from molecule.connectors.odata import urls
from molecule.connectors.odata.incremental import IncrementalQuery
from molecule.connectors.odata.protocol import generic_operations
from molecule.connectors.odata.resource import COMMON_FIELDS
from molecule.connectors.odata.responses import read_result
from molecule.connectors.odata.sync_side import ODataSide, read_service
from molecule.connectors.odata.values import decimal_paths
from molecule.expression.names import Names
from molecule.expression.template import Template, tagged_value
from molecule.model.document import Document
from molecule.model.effect import Effect, ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import EffectKey

_QUERY_OPTIONS: Final = ("filter", "select", "expand", "order_by", "top", "options")
_OPTIONS: Final = {"list": _QUERY_OPTIONS, "find": _QUERY_OPTIONS, "get": ("select", "expand")}
_INPUTS: Final = {"key": "record_id", "body": "values", "etag": "version"}
"""The input of a record's step that sets each field of the generic operation."""


@profile_protocol("odata")
class ODataProfiles:
    """Creates the steps of profiles that use an `odata` connection."""

    def settings(self, operation: ApiOperation) -> Mapping[str, Field]:
        """Return the settings of an OData side, or those of a generic operation."""
        if RECORD in operation.binding:
            order_by = generic_operations()["odata.query"].spec.fields["order_by"]
            return {
                **COMMON_FIELDS,
                **urls.SHAPE_FIELDS,
                "order_by": order_by,
                **ODataSide.settings,
            }
        fields = {
            "operation": Field.text("The generic operation."),
            **_generic(operation).spec.fields,
        }
        return fields | ({"pages_max": PAGES_MAX} if "pages_max" in fields else {})

    def check(self, operation: ApiOperation, declared: Declared) -> None:
        """Check the templates of an operation. A record type has none."""
        if RECORD not in operation.binding:
            settings = {name: declared.settings.anything(name) for name in self.settings(operation)}
            profile_templates.check_operation(operation, settings)

    def spec(self, operation: ApiOperation) -> Spec:
        """Return the step's options."""
        if operation.binding.get("action") == "save":
            return SAVE_SPEC
        generic, action = (
            cast("Spec", _generic(operation).spec),
            operation.binding.get("action", ""),
        )
        fields = {name: generic.fields[name] for name in _OPTIONS.get(action, ())}
        fields |= {"optional": OPTIONAL} if action == "get" else {}
        fields |= {"pages_max": PAGES_MAX} if action in ("list", "find") else {}
        fields |= stored_values.FIELDS if action in ("create", "update") else {}
        fields |= CHANGES if action == "list" else {}
        fields |= empty_filters.setting(operation, has_filters=action in ("list", "find"))
        if _generic(operation).type == "odata.query" and "rows" not in operation.inputs:
            fields["rows"] = stored_rows.ROWS
        return replace(generic, fields=fields, example=None)

    def build(self, operation: ApiOperation, declared: Declared, config: Config) -> Operation:
        """Create the generic operation with the profile's settings."""
        if operation.binding.get("action") == "save":
            return RecordSave(operation, declared, config, ODataSide)
        has_cursor = operation.binding.get("action") == "list" and config.has("cursor")
        generic = IncrementalQuery if has_cursor else _generic(operation).build
        own = _RecordStep if RECORD in operation.binding else _OperationStep
        step = _combined(own, generic)(operation, declared, config)
        step.effect = operation.effect
        return cast("Operation", step)


class _OperationStep:
    """Comes before a generic operation, whose templates then read the step's inputs."""

    def __init__(self: Any, operation: ApiOperation, declared: Declared, config: Config) -> None:
        fields = _generic(operation).spec.fields
        values = {name: declared.settings.anything(name) for name in fields}
        if "body" in values and values["body"] is None:
            values["body"] = Template({}, "body", fixed=True)
        cast("Any", super()).__init__(Config(values, in_verify=config.in_verify))
        self._step_inputs = StepInputs(operation, config, declared)
        if isinstance(writes := getattr(self, "writes", None), Writes) and writes.key_sources:
            self.writes = replace(writes, key_sources=self._step_inputs.key_sources())

    def prepare(self: Any, document: Document, context: StepContext) -> Request:
        inputs = Document(document.id, self._step_inputs.of(document, context.names))
        return cast("Request", cast("Any", super()).prepare(inputs, context))


class _RecordStep:
    """Comes before the generic operation for one of a record type's actions."""

    def __init__(self: Any, operation: ApiOperation, declared: Declared, config: Config) -> None:
        side, fields = declared.settings, _generic(operation).spec.fields
        values = {name: _value(name, field, side, config) for name, field in fields.items()}
        self._changed, self._key_names = side.optional_text("changed"), side.texts("key")
        self._service = read_service(side)
        known = values["types"] = dict(values["types"])
        if self._changed:
            known.setdefault(self._changed, "DateTimeOffset")
        if len(self._key_names) == 1 and self._key_names[0] in known:
            known.setdefault("key", known[self._key_names[0]])
        self._empty_filters = empty_filters.EmptyFilters(operation, config)
        load = cursor_settings(config)
        has_cursor = saved_cursors.is_incremental(Config(load))
        if has_cursor:
            values |= {**load, "changed": self._changed}
        cast("Any", super()).__init__(Config(values, in_verify=config.in_verify))
        if has_cursor:
            self.cursor.look_back_by_default(side.duration_ms("overlap"))
        self._record_fields, self._is_counted = RecordFields(declared), config.in_verify
        self._record_fields.check_writable(
            config, is_update=operation.binding["action"] == "update"
        )
        if declared.reads_back:
            raise InvalidConfig("read_back: applies only to the protocol `http`")
        self._stored = StoredValues(
            declared,
            is_create=operation.binding["action"] == "create",
            is_checked=is_checked(operation, config),
            assigned=(*self._key_names, self._changed),
        )
        own = (name for name, one in declared.fields.items() if has_own_type(one))
        self._typed_paths = {*known, *(name.replace(".", "/") for name in own)}
        self._select = values.get("select")
        self._has_records = operation.binding["action"] != "delete"
        self._match, since = (
            config.optional_template(name) if name in config else None
            for name in ("match", "since")
        )
        self._since = None if has_cursor else since
        if self._since is not None:
            if not self._changed:
                raise InvalidConfig(
                    "since: the record type has no `changed`; use `cursor` or `filter`"
                )
            self.data_flow = replace(self.data_flow, extent=Extent.CHANGES)
        self._declared, self._has_cursor = declared, has_cursor
        self.may_miss_changes = bool((self._since or has_cursor) and side.anything("untracked"))

    def follow_fields(self: Any, use: FieldUse) -> None:
        """Compare all records if an untracked field is used. Raises `InvalidConfig` for `since`."""
        untracked = UntrackedFields(self._declared, use, has_cursor=self._has_cursor)
        selected = selected_fields([("select", self._select)])
        if problem := untracked.problem(selected):
            raise InvalidConfig(problem)
        self.untracked = next(iter(untracked.among(selected)), "")

    def prepare(self: Any, document: Document, context: StepContext) -> Request:
        request: Request = cast("Any", super()).prepare(document, context)
        body, conditions = request.body, []
        if "entity" in body:
            body["entity"] = self._record_fields.written(body["entity"])
            if decimals := self._undeclared_decimals(document.summarized(), context.names):
                body["decimals"] = decimals
        if self._since is not None:
            since = self._since.value(document, context.names)
            empty_filters.check_searched("since", since)
            conditions.append((self._changed, "ge", since))
        if self._match is not None:
            match = self._record_fields.searched(self._match.value(document, context.names))
            empty_filters.check_match(match)
            for name, value in match.items():
                conditions.append((urls.check_property(name).replace(".", "/"), "eq", value))
        if conditions:
            parts = ["(", *body["filter"], ")"] if body["filter"] else []
            for name, operator, value in conditions:
                parts += [f"{' and ' if parts else ''}{name} {operator} ", {"value": value}]
            urls.format_filter(parts, self.resource.types, 4)  # Rejects values of the wrong type.
            body["filter"] = parts
        return request

    def _undeclared_decimals(self: Any, document: Document, names: Names) -> list[str]:
        """Return the paths of the decimals to send for which the profile has no type."""
        paths = (
            decimal_paths(tagged_value(self._body, document, names))
            if self._body
            else decimal_paths(document.value, declared=document.declared)
        )
        return sorted(set(paths) - self._typed_paths)

    def _filters_for(
        self: Any, document: Document, names: Names
    ) -> tuple[Template | None, Template]:
        condition, options = cast("Any", super())._filters_for(document, names)  # noqa: SLF001
        if condition and not self._empty_filters.is_sent("filter", condition, document, names):
            condition = None
        entries = self._empty_filters.entries(options, document, names)
        return condition, Template(entries, options.field, fixed=True)

    async def perform(self: Any, client: Any, request: Request, call: CallContext) -> Reply:
        client = client.service(self._service)
        sent, former = request.body.get("entity"), None
        if sent is not None and self._stored.needs_former(sent):
            former = await self._former(client, request, call)
        reply: Reply = await cast("Any", super()).perform(client, request, call)
        is_record = self._has_records and not self._is_counted
        if sent is not None:
            # The response to a write may be empty, which says nothing about the fields.
            is_record = is_record and _has_key(reply, self._key_names)
            record = reply.values[0] if is_record and reply.values else None
            if problem := self._stored.problem(sent, record, former):
                key = (
                    ", ".join(str(record[x]) for x in self._key_names) if record else request.target
                )
                is_once = call.is_once or self.effect is Effect.ONCE
                reply = self._stored.failed(reply, problem, key, is_once=is_once)
        if not is_record:
            return reply
        options = [("select", self._select), *request.body.get("options", {}).items()]
        selected = selected_fields(options) if sent is None else ()
        return cast("Reply", self._record_fields.read_all(reply, request, selected))

    async def _former(self: Any, client: Any, request: Request, call: CallContext) -> Any:
        """Return the entity before an update, or None if the service does not show it."""
        path = self.resource.path(request.body, client.version)
        read = replace(call, effect_key=EffectKey(f"{call.effect_key}.read"))
        headers = {k: v for k, v in request.body["headers"].items() if k.lower() != "if-match"}
        try:
            response = await client.request("GET", path, read, headers=headers)
            client.check("GET", path, response)
        except StepError as error:
            if error.error_class in (ErrorClass.PERMANENT, ErrorClass.DATA):
                return None
            if error.error_class is ErrorClass.TRANSIENT_UNKNOWN:  # This call has written nothing.
                error.error_class = ErrorClass.TRANSIENT_DEFINITE
            raise
        body = response.lenient_body()
        entity = read_result(body, response.headers, client.version, self.resource.types)
        return entity if isinstance(entity, dict) else None


def _has_key(reply: Reply, names: tuple[str, ...]) -> bool:
    return all(isinstance(one, dict) and one.keys() >= set(names) for one in reply.values)


def _value(name: str, field: Field, side: Config, step: Config) -> Any:
    """Return a field of a generic operation: from the step, the record type or its default."""
    own = _INPUTS.get(name, name)
    if own in step and step.anything(own) not in (None, ()):
        return step.anything(own)
    if name not in _INPUTS and side.has(name):
        return side.anything(name)
    is_template = field.kind.value == "template" and field.default is not None
    return Template(field.default, name, fixed=True) if is_template else field.default


@cache
def _combined(own: type[Any], generic: Any) -> type[Any]:
    return types.new_class(generic.__name__, (own, generic), {"standard": True})


def _generic(operation: ApiOperation) -> Component:
    name = operation.binding.get("action") or operation.binding.get("operation")
    type_ = f"odata.{'query' if name in ('list', 'find') else name}"
    if type_ not in generic_operations():
        names = ", ".join(one.removeprefix("odata.") for one in sorted(generic_operations()))
        raise InvalidConfig(f"binding.operation: must be one of {names}")
    return generic_operations()[type_]
