"""Check the settings of one step and infer its result, before `output` and paths apply."""

from collections.abc import Mapping
from typing import Final

from molecule.component.contract import Table
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.definition.shapes import declared, inferred, map_step, problems
from molecule.definition.shapes.inferred import item_of, record, sequence, union, with_fields
from molecule.definition.shapes.problems import Keys
from molecule.definition.shapes.settings import Settings
from molecule.definition.syntax.findings import shortened
from molecule.expression.template import StringTemplate
from molecule.formats.schemas import field_lists
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import UNKNOWN, Kind, Shape, list_of

_CONTENT_FIELDS: Final = ("content", "body")


def result(step: StepNode, settings: Settings, tables: Mapping[str, Table]) -> Shape:
    """Return the shape of one result of the step."""
    match step.capabilities.purpose if step.follows_conventions else None:
        case Purpose.TRANSFORM if step.capabilities.maps_fields:
            types = step.component.output_types.shapes if settings.get("types") else {}
            return map_step.output(settings, types)
        case Purpose.MATCH:
            return _matched(settings, tables)
        case Purpose.SUMMARISE:
            return _aggregated(settings)
        case Purpose.CHECK if step.capabilities.typed_settings:
            return _validated(settings)
    fields = _fields(step, settings)
    _check_content(step, settings, fields)
    if not step.follows_conventions:
        return declared.output_shape(step)
    return _computed(step, settings.documents.value, fields)


def _computed(step: StepNode, value: Shape, fields: Mapping[str, Shape]) -> Shape:
    """Return the result of a conventional step, given the shapes of its input and settings."""
    if name := step.capabilities.result_setting:
        return item_of(fields[name]) if step_roles.unpacks(step) else fields[name]
    if step.capabilities.packs_rows and "format" not in fields:
        return list_of(value)
    if step.data_flow.sets is None:
        return declared.output_shape(step)
    added = UNKNOWN
    if step.capabilities.purpose is Purpose.TRANSFORM:  # A total, or without `of`, a count.
        added = inferred.SINGLE if "of" in fields else inferred.INTEGER
    for name in step.data_flow.sets:
        value = inferred.with_field(value, name, added)
    return value


def _fields(step: StepNode, settings: Settings) -> dict[str, Shape]:
    """Return the result of each field that is set."""
    # Any other step may evaluate its expressions against anything.
    value = settings.documents.value if step.follows_conventions else UNKNOWN
    results = {}
    for name, field in step.spec.fields.items():
        if not step.config.has(name):
            if field.value_schema and field.value_schema.is_record:
                _check_record(settings, declared.imported_shape(field.value_schema))
            if name == "body" and field.value_schema and step.capabilities.sends_document:
                settings.fit(
                    value, declared.imported_shape(field.value_schema), "the operation", ("type",)
                )
            continue
        context = UNKNOWN if field.of_answer else value
        if name == "values":
            context = item_of(context)
        elif (reads := step.data_flow.reads) and name not in reads and step.follows_conventions:
            is_list = step.spec.per == "list"
            context = list_of(value) if is_list else item_of(settings.field(reads[0]))
        results[name] = settings.field(name, context)
        if field.value_schema is not None and not settings.get(name).fixed:
            target = declared.imported_shape(field.value_schema)
            _check_input(settings, settings.get(name).shape, results[name], target, (name,))
    for name, path in step.config.named.items():
        for key in step.spec.path_fields:
            settings.shape(path.anything(key), (step.spec.named_paths or "", name, key), value)
    return results


def _check_input(settings: Settings, part: object, shape: Shape, target: Shape, keys: Keys) -> None:
    """Check the expressions in an imported operation's input. The parser checks the literals."""
    if isinstance(part, StringTemplate) and len(part.parts) == 1:
        settings.fit(shape, target, "the operation", keys)
    elif isinstance(part, dict):
        for key in part.keys() & target.fields.keys():
            _check_input(settings, part[key], shape.fields[key], target.fields[key], (*keys, key))


def _check_record(settings: Settings, target: Shape) -> None:
    """Report the likely misspelled fields of a document that a profile's step writes."""
    document = settings.documents.value
    if document.is_open or inferred.Mark.MIXED in document.annotations:
        return
    absent = [name for name in target.fields if name not in document.fields]
    for name in document.fields:
        meant = problems.nearest(name, absent) if problems.is_typo(name, absent) else ""
        if name not in target.fields and (meant := meant or shortened(name, absent)):
            what = f"the profile has no writable field {name}, so the application may ignore it"
            settings.report(("type",), what, f"did you mean {meant}?")


def _check_content(step: StepNode, settings: Settings, fields: Mapping[str, Shape]) -> None:
    if "key" in fields and (key_schema := declared.schema_of(step.config, "key_schema")):
        settings.fit(fields["key"], key_schema.shape, declared.title(key_schema), ("key",))
    target = declared.input_shape(step)
    keys = tuple(name for name in _CONTENT_FIELDS if name in fields)[:1]
    content = fields[keys[0]] if keys else settings.documents.value
    # A writer also accepts a list of records, and content that is already encoded.
    if target.kind is not Kind.UNKNOWN and content.kind is not Kind.SCALAR:
        name = declared.title(declared.schema_of(step.config))
        settings.fit(item_of(content), item_of(target), name, keys or ("schema",))


def _matched(settings: Settings, tables: Mapping[str, Table]) -> Shape:
    value = settings.documents.value
    row = settings.source or value
    if name := settings.get("table"):
        table = tables.get(name)
        row = record(dict.fromkeys(table.columns, inferred.TEXT)) if table else UNKNOWN
    settings.field("by")
    settings.field("others")
    settings.field("on", row)
    added = settings.field("set", list_of(row) if settings.get("rows") == "all" else row)
    keeps = "keep" in (settings.get("missing"), settings.get("unmatched_others"))
    return union((with_fields(value, added), value if keeps else inferred.NULL))


def _aggregated(settings: Settings) -> Shape:
    fields = dict(settings.field("by").fields)
    if count := settings.get("count"):
        fields[count] = inferred.INTEGER
    for name, shape in settings.field("sum").fields.items():
        fields[name] = inferred.INTEGER if shape.family is Family.INTEGER else inferred.SINGLE
    fields |= dict.fromkeys(settings.field("average").fields, inferred.SINGLE)
    for function in ("min", "max", "first", "last"):
        fields |= settings.field(function).fields
    fields |= {name: list_of(shape) for name, shape in settings.field("list").fields.items()}
    group = sequence(list_of(settings.documents.value), may_be_single=True)
    return record({**fields, **settings.field("to", group).fields})


def _validated(settings: Settings) -> Shape:
    value, targets = settings.documents.value, []
    if fields := settings.get("fields"):
        targets.append(
            ("fields", "this step", field_lists.from_data({"fields": fields, "open": True}))
        )
    if schema := declared.schema_of(settings.config):
        targets.append(("schema", declared.title(schema), schema.shape))
    for key, name, target in targets:
        # The step exists to reject some documents, so only rejecting all of them is a mistake.
        settings.require(value, target, name, key)
        value = inferred.narrowed(value, target)
    settings.field("rules", value)
    return value
