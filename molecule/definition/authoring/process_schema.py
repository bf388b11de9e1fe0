"""Generate the JSON Schema of process files from the component specs.

Editors use it for completion and inline validation. It checks structure only: the parser rejects
everything that the schema rejects, and more. It uses draft 7, which editors support best.

The annotation `x-kind` tells a form which editor a value needs. It is a `FieldKind`, or one of
`connection`, `steps`, `catches` and `paths`.
"""

from collections.abc import Mapping
from typing import Any, Final

from molecule.component.registry import Component, Registry
from molecule.component.spec import Field, FieldKind, Spec
from molecule.definition.process import accepted_warnings, parser
from molecule.definition.process import options as process_options
from molecule.definition.process.common_step_fields import (
    INTENTS_PER_COMMIT_MAX,
    OPERATION_FIELDS,
    WRITE_KINDS,
)
from molecule.definition.process.model import OnError, WhenEmpty
from molecule.model.effect import Effect
from molecule.model.naming.credential_references import REFERENCE_PATTERN
from molecule.model.records.record_keys import IF_DIFFERS

Schema = dict[str, Any]

DRAFT: Final = "http://json-schema.org/draft-07/schema#"
_TEXT: Final[Schema] = {"type": "string", "not": {"pattern": r"\$\{"}}
_EXPRESSION: Final[Schema] = {"type": ["string", "number", "boolean"], "x-kind": "expression"}
_DURATION: Final[Schema] = {
    "type": "string",
    "pattern": "^[0-9]{1,9}(ms|s|m|h|d)$",
    "x-kind": "duration",
}
_STEPS: Final[Schema] = {"$ref": "#/definitions/steps", "x-kind": "steps"}
_SCALAR: Final[Schema] = {"type": ["string", "number", "boolean"]}
_TEXTS: Final[Schema] = {"anyOf": [_TEXT, {"type": "array", "items": _TEXT}], "x-kind": "texts"}
_LABELS: Final[Schema] = {"type": "object", "additionalProperties": _SCALAR, "x-kind": "text_map"}
_ACCEPTED_WARNINGS: Final[Schema] = {
    **_TEXTS,
    "description": "The codes of the warnings to accept, also in a strict environment.",
}
_OPERATION_ONLY_FIELDS: Final = frozenset(OPERATION_FIELDS)


def _object_schema(
    properties: Mapping[str, Schema], required: tuple[str, ...] = (), *, doc: str = ""
) -> Schema:
    schema: Schema = {
        "type": "object",
        "properties": dict(properties),
        "additionalProperties": False,
        "required": list(required),
    }
    return {"description": doc, **schema} if doc else schema


def _enum_schema(*choices: str, doc: str = "") -> Schema:
    return {"enum": list(choices), **({"description": doc} if doc else {})}


_COMMON: Final[dict[str, Schema]] = {
    "id": {
        "type": "string",
        "pattern": "^[a-z0-9][a-z0-9_-]{0,62}$",
        "description": "The step's ID: a short name that is unique in the process.",
    },
    "label": {**_TEXT, "description": "A human-readable label for the step."},
    "when": {
        **_EXPRESSION,
        "description": ("A condition. If it is false, the document skips this step unchanged."),
    },
    "when_empty": _enum_schema(
        *(each.value for each in WhenEmpty),
        doc="What happens if no document reaches this step. By default, the step does nothing.",
    ),
    "output": {
        "description": (
            "What to do with the step's result: `replace` the document, `keep` the "
            "document, or store the result `into` a field or in a `property`."
        ),
        "anyOf": [
            _enum_schema("replace", "keep"),
            _object_schema({"into": _TEXT, "property": _TEXT}, ()),
        ],
    },
    "retry": _object_schema(
        {
            "max": {"type": "integer", "minimum": 0, "description": "The number of retries."},
            "first": {**_DURATION, "description": "The first delay.", "default": "1s"},
            "cap": {**_DURATION, "description": "The longest delay.", "default": "1m"},
            "errors": {**_TEXTS, "description": "The error classes or codes to retry."},
            "outage_wait": {
                "type": "boolean",
                "description": "Whether the step still waits for a target that is down.",
            },
        },
        ("max",),
        doc=("The retry policy: how many retries, for which errors, and the delay between them."),
    ),
    "timeout": {**_DURATION, "description": "The time limit for one attempt."},
    "on_error": _enum_schema(
        *(each.value for each in OnError), doc="What happens to a document when this step fails."
    ),
    "effect": _enum_schema(
        *(each.value for each in Effect),
        doc=("The step's effect class, which determines whether it is safe to repeat."),
    ),
    "once_per": {
        "type": "object",
        "additionalProperties": _EXPRESSION,
        "x-kind": "mapping",
        "minProperties": 1,
        "maxProperties": 1,
        "description": "A name, such as `payment`, with the record's key. Each key is sent once.",
    },
    "once_for": {**_DURATION, "description": "How long `once_per` keeps a key. Default: 400d."},
    "if_request_differs": {
        "enum": list(IF_DIFFERS),
        "description": "What to do if another request was sent for the key. Default: `alert`.",
    },
    "effect_key": {
        **_EXPRESSION,
        "description": (
            "An expression for the key that identifies this effect at the target system. With "
            "`exactly_once`, the step runs only once for each key, so set no key on a statement "
            "that overwrites. Start the key with the step's name, because steps share their keys."
        ),
    },
    "target_honours_key": {
        "type": "boolean",
        "description": "True if the target system applies each `effect_key` only once.",
    },
    "intents_per_commit": {
        "type": "integer",
        "minimum": 1,
        "maximum": INTENTS_PER_COMMIT_MAX,
        "description": "How many `once` requests may share a commit. A crash leaves all in doubt.",
    },
    accepted_warnings.FIELD: _ACCEPTED_WARNINGS,
    "record_key": {
        "type": "object",
        "additionalProperties": _EXPRESSION,
        "minProperties": 1,
        "maxProperties": 1,
        "description": "A name, such as `order`, with the key of the record that is overwritten.",
    },
    "source_version": {
        **_EXPRESSION,
        "description": "The record's version in its source, such as `updated_at`. An older version "
        "never replaces a newer one.",
    },
    "write_kind": {
        "enum": list(WRITE_KINDS),
        "description": "What the step does to its target's data, so that repairs can be planned. "
        "A step that overwrites needs no `effect_key`.",
    },
    "verify": _object_schema(
        {
            "steps": _STEPS,
            "done_if": _EXPRESSION,
            "not_done_if": _EXPRESSION,
            "result": {
                **_EXPRESSION,
                "description": "The value that later steps get in place of the lost response.",
            },
            "after": _DURATION,
        },
        ("steps", "done_if"),
        doc=("Steps that ask the target system whether an in-doubt effect happened."),
    ),
    "undo": {
        **_STEPS,
        "description": "Steps that reverse this step's effect if the execution fails later.",
    },
}
_OPTIONS: Final[dict[str, Schema]] = {
    "failover": _enum_schema(
        "resume",
        "restart",
        "hold",
        "fail",
        doc="What happens to an execution when its node is lost.",
    ),
    "hold_for": {**_DURATION, "description": "How long `failover: hold` waits for the lost node."},
    "fast_failover": {
        "type": "boolean",
        "description": "Move executions off an unreachable node without waiting for its lease. "
        "Both nodes may briefly run the same execution.",
    },
    "isolation": _enum_schema(
        "shared",
        "process",
        doc=("Whether attempts share a worker (`shared`) or each get their own (`process`)."),
    ),
    "concurrency": _object_schema(
        {
            "by": _EXPRESSION,
            "limit": {"type": "integer", "minimum": 1},
            "on_park": _enum_schema("block", "pass"),
        },
        ("by",),
        doc="Limits how many executions with the same key run at a time.",
    ),
    "overlap": _enum_schema(
        "allow",
        "queue",
        "skip",
        "replace",
        doc="What happens to a new execution while an earlier one is unfinished.",
    ),
    "priority": {
        "type": "integer",
        "minimum": 0,
        "maximum": 9,
        "description": "Executions with a higher priority run first.",
    },
    "share": {
        "type": "integer",
        "minimum": 1,
        "maximum": 100,
        "description": "The process's weight among processes of equal priority.",
    },
    "placement": _object_schema(
        {
            "require": {**_LABELS, "description": "Labels that the node must have."},
            "prefer": {**_LABELS, "description": "Labels that the node should have."},
            "zone": _TEXT,
            "spread": _enum_schema("node", "zone"),
        },
        doc="Restricts the nodes on which executions run.",
    ),
    "timeout": {**_DURATION, "description": "The time limit for the whole execution."},
    "expires": {**_DURATION, "description": "Fail an execution that has not started by then."},
    "outage_wait": {
        **_DURATION,
        "description": "How long work without a waiting caller waits for an unreachable target.",
    },
    "dedup_window": {
        **_DURATION,
        "description": "How long an idempotency key is remembered after its execution finishes.",
    },
    "retain": {**_DURATION, "description": "How long a finished execution is fully retained."},
    "deadline": _object_schema(
        {
            "at": {"type": "string", "pattern": "^[0-2][0-9]:[0-5][0-9]$"},
            "zone": _TEXT,
            "within": _DURATION,
            "every": _DURATION,
            "documents": {"type": "array", "items": {"type": "integer"}, "minItems": 2},
            "notify": _TEXT,
        },
        doc=(
            "How often an execution should start, when it should finish and how many documents it "
            "should have. Breaches are reported but do not stop the execution."
        ),
    ),
    "crash_budget": {
        "type": "integer",
        "minimum": 1,
        "maximum": 100,
        "description": "How many worker crashes an execution may cause before it is quarantined.",
    },
    "on_dead_letter": _enum_schema(
        "continue",
        "hold_key",
        doc="Whether a dead letter blocks later executions with the same concurrency key.",
    ),
    "missing_fields": _enum_schema(
        "fail",
        "allow",
        doc="How to treat a load whose records all lack a field that the process reads.",
    ),
    "runs_at": {
        "type": "array",
        "items": {"type": "string"},
        "description": "The attached clusters that run it: `hub`, sites, or patterns of sites.",
    },
    "optional_fields": {
        "type": "array",
        "items": {"type": "string"},
        "description": "Source fields that every record may lack, such as `customer.fax`.",
    },
    "max_failed": {
        "type": ["integer", "string"],
        "description": (
            "How many documents may fail before the execution fails: a count, or a "
            "percentage such as 5%."
        ),
    },
    "track": {
        "type": "object",
        "additionalProperties": _EXPRESSION,
        "x-kind": "mapping",
        "description": "Business keys by which executions can be searched.",
    },
    "durability": _enum_schema(
        "durable",
        "volatile",
        doc="A volatile execution is not stored, and does not survive the loss of its node.",
    ),
}


def process_schema(registry: Registry) -> Schema:
    """Return the JSON Schema of a process file that uses the registry's components."""
    steps = {name: _component_schema(entry) for name, entry in sorted(registry.steps.items())}
    triggers = {name: _component_schema(entry) for name, entry in sorted(registry.triggers.items())}
    properties: dict[str, Schema] = {
        "molecule": {
            "enum": [parser.LANGUAGE_VERSION],
            "description": "The version of the process language.",
        },
        "process": {
            "type": "string",
            "pattern": f"^{parser.PROCESS_NAME.pattern}$",
            "description": "The name of the process.",
        },
        "description": {**_TEXT, "description": "What the process does."},
        "owner": {**_TEXT, "description": "The person or team to contact when the process fails."},
        accepted_warnings.FIELD: _ACCEPTED_WARNINGS,
        "trigger": {"$ref": "#/definitions/trigger"},
        "options": _object_schema(
            {name: _OPTIONS.get(name, {}) for name in process_options.OPTION_NAMES}
        ),
        "variables": {
            "type": "object",
            "description": "The execution's variables by name, read as `$variables.NAME`, or in "
            "text as `${$variables.NAME}`.",
            "additionalProperties": _object_schema(
                {
                    "initial": {"description": "The value until a step sets another."},
                    "persist": {
                        "type": "boolean",
                        "description": "Keep the value for the next execution.",
                    },
                }
            ),
        },
        "steps": _STEPS,
    }
    root = _object_schema(
        {name: properties.get(name, {}) for name in parser.TOP_LEVEL_FIELDS},
        ("molecule", "process"),
    )
    root["required"].append("steps")
    return {
        "$schema": DRAFT,
        "title": "Molecule process",
        **root,
        "definitions": {
            "steps": {"type": "array", "minItems": 1, "items": {"$ref": "#/definitions/step"}},
            "step": _select_by_type("step", steps, ("id", "type")),
            "trigger": _select_by_type("trigger", triggers, ("type",)),
            **{f"step.{name}": entry for name, entry in steps.items()},
            **{f"trigger.{name}": entry for name, entry in triggers.items()},
        },
    }


def _select_by_type(
    kind: str, components: Mapping[str, Schema], required: tuple[str, ...]
) -> Schema:
    """Return a schema in which the value of `type` selects the schema of the other fields."""
    return {
        "type": "object",
        "required": list(required),
        "properties": {"type": {"enum": list(components)}},
        "allOf": [
            {
                "if": {"properties": {"type": {"const": name}}, "required": ["type"]},
                "then": {"$ref": f"#/definitions/{kind}.{name}"},
            }
            for name in components
        ],
    }


def common_field_schemas() -> dict[str, Schema]:
    """Return the schemas of the fields that steps share, in the order in which to show them."""
    return dict(_COMMON)


def common_field_names(component: Component) -> list[str]:
    """Return the common fields that a component accepts."""
    spec = component.spec
    if not isinstance(spec, Spec) or component.kind == "trigger":
        return []
    left_out = set() if component.kind == "operation" else set(_OPERATION_ONLY_FIELDS)
    if component.kind != "operation" and not spec.has_timeout:
        left_out.add("timeout")
    if "source_version" in spec.fields:
        left_out.add("source_version")
    return [name for name in _COMMON if name not in left_out]


def own_fields_schema(component: Component) -> Schema:
    """Return the schema of the fields that a component declares, without the common fields."""
    spec = component.spec
    fields: dict[str, Schema] = {}
    required = [name for name, declared in spec.fields.items() if declared.required]
    if isinstance(spec, Spec) and spec.connection:
        fields["connection"] = {
            **_TEXT,
            "description": "The connection that holds the address and the credentials.",
            "x-kind": "connection",
        }
        required.append("connection")
    fields |= _field_schemas(spec.fields)
    if isinstance(spec, Spec) and component.kind != "trigger":
        fields |= _path_schemas(spec)
        required += [*spec.required_paths, *((spec.named_paths,) if spec.named_paths else ())]
    return _object_schema(fields, tuple(required), doc=spec.summary)


def _component_schema(component: Component) -> Schema:
    schema = own_fields_schema(component)
    common = {name: _COMMON[name] for name in common_field_names(component)}
    fields = {"type": {"const": component.type}, **common, **schema["properties"]}
    return {**schema, "properties": fields}


def _path_schemas(spec: Spec) -> dict[str, Schema]:
    schemas = dict.fromkeys(spec.paths, _STEPS)
    if spec.has_source:
        schemas["source"] = _STEPS
    if spec.catch_path:
        errors = {**_TEXTS, "description": "The error classes or codes to catch. Default: all."}
        catch = _object_schema({"errors": errors, "steps": _STEPS}, ("steps",))
        schemas[spec.catch_path] = {"type": "array", "items": catch, "x-kind": "catches"}
    if spec.named_paths:
        path_fields = _field_schemas(spec.path_fields)
        path = (
            _object_schema({"steps": _STEPS, **path_fields}, ("steps",)) if path_fields else _STEPS
        )
        schemas[spec.named_paths] = {
            "type": "object",
            "minProperties": 1,
            "additionalProperties": path,
            "x-kind": "paths",
        }
    return schemas


def _field_schemas(fields: Mapping[str, Field]) -> dict[str, Schema]:
    return {name: _field_schema(declared) for name, declared in fields.items()}


def _field_schema(declared: Field) -> Schema:
    annotations: Schema = {"description": declared.doc, "x-kind": declared.kind.value}
    if declared.default not in (None, (), {}):
        annotations["default"] = declared.default
    return {**_value_schema(declared), **annotations}


def _value_schema(declared: Field) -> Schema:
    inside = {"anyOf": [_EXPRESSION, {"type": "object"}]} if declared.or_expression else _EXPRESSION
    mapping: Schema = {"type": "object", "minProperties": 1, "additionalProperties": inside}
    rule = _object_schema({"name": _TEXT, "that": _EXPRESSION}, ("name", "that"))
    number: Schema = {"type": "integer", "minimum": declared.minimum, "maximum": declared.maximum}
    is_choice_or_number = declared.kind is FieldKind.CHOICE and declared.maximum is not None
    choice = _enum_schema(*declared.choices)
    return {
        FieldKind.EXPRESSION: _EXPRESSION,
        FieldKind.MAPPING: {"anyOf": [_EXPRESSION, mapping]} if declared.or_expression else mapping,
        FieldKind.TEXT: _TEXT,
        FieldKind.INTEGER: number,
        FieldKind.BOOLEAN: {"type": "boolean"},
        FieldKind.DURATION: _DURATION,
        FieldKind.CHOICE: {"anyOf": [choice, number]} if is_choice_or_number else choice,
        FieldKind.TEXTS: _TEXTS,
        FieldKind.TEXT_MAP: {"type": "object", "additionalProperties": _SCALAR},
        FieldKind.TABLE: _TEXT,
        FieldKind.CREDENTIAL: {"type": "string", "pattern": REFERENCE_PATTERN},
        FieldKind.RULES: {"type": "array", "minItems": 1, "items": rule},
        FieldKind.SCHEMA: {"type": ["object", "boolean", "string"]},
    }.get(declared.kind, {})
