"""The JSON Schema that editors use for the test case files in a repository's `tests/`."""

from typing import Any, Final

from molecule.definition.authoring.process_schema import DRAFT
from molecule.model.effect import ErrorClass

_STEP: Final = {"type": "string", "description": "The ID of a step."}
_ANSWER: Final = {
    "description": (
        "The mocked response: {status, headers, body} for HTTP, rows or values for other "
        "operations, or {error: CLASS} for a failure."
    ),
    "if": {"type": "object", "required": ["error"], "maxProperties": 1},
    "then": {"properties": {"error": {"enum": [each.value for each in ErrorClass]}}},
}


def _object_schema(properties: dict[str, Any], *required: str, doc: str = "") -> dict[str, Any]:
    return {
        "type": "object",
        "description": doc,
        "properties": properties,
        "additionalProperties": False,
        "required": list(required),
    }


def _step_list_schema(properties: dict[str, Any], doc: str) -> dict[str, Any]:
    item = {"anyOf": [_STEP, _object_schema({"step": _STEP, **properties}, "step")]}
    return {"type": "array", "items": item, "description": doc}


EXPECT: Final = {
    "state": {"enum": ["COMPLETED", "FAILED", "IN_DOUBT", "WAITING"]},
    "error": {
        "type": "string",
        "description": "The error class or code with which the execution must fail.",
    },
    "documents": {"description": "The values of all result documents, in order."},
    "effects": _step_list_schema(
        {"target": {"type": "string"}, "key": {"type": "string"}, "sent": {}},
        "The expected external effects, in order.",
    ),
    "dead_letters": _step_list_schema(
        {"code": {"type": "string"}, "document": {}},
        "The documents that are expected to become dead letters.",
    ),
    "answer": {"description": "The expected HTTP response from `respond`, or a subset of it."},
    "sent": {
        "type": "object",
        "additionalProperties": {"type": "array"},
        "description": "The documents that each step sends, by step ID, compared field by field.",
    },
    "returned": {
        "type": "array",
        "description": "The result documents or the body of `respond`, compared field by field.",
    },
    "ignore": {
        "type": "array",
        "items": {"type": "string"},
        "description": "The fields or /regular expressions/ that `sent` and `returned` ignore.",
    },
}
_TYPES: Final = {"type": "object", "additionalProperties": {"type": "string"}}
CASE: Final = {
    "name": {"type": "string", "description": "A sentence that describes the expected behavior."},
    "input": {"description": "The list of input documents."},
    "trigger": {"description": "The value of `$trigger`."},
    "at": {
        "type": "string",
        "description": "The simulated start time, as an instant with a UTC offset.",
    },
    "values": {"type": "object", "description": "The value of `$environment.values`."},
    "tables": {
        "type": "object",
        "additionalProperties": {"type": "object"},
        "description": "The initial rows of key tables, by table and key.",
    },
    "queues": {
        "type": "object",
        "additionalProperties": {"type": "array"},
        "description": "The initial items of each queue, by queue name.",
    },
    "last": {
        "type": "object",
        "additionalProperties": {"type": "array"},
        "description": "The previous input of each `diff` step, by step ID.",
    },
    "signals": {
        "type": "array",
        "items": _object_schema(
            {"name": {"type": "string"}, "value": {}, "correlation": {}}, "name"
        ),
        "description": "The signals that `await` steps receive.",
    },
    "answers": {
        "type": "object",
        "additionalProperties": {
            "if": {"type": "array"},
            "then": {"items": _ANSWER},
            "else": _ANSWER,
        },
        "description": (
            "The mocked response of each operation, by step ID. A list has one response per call."
        ),
    },
    "input_types": {
        **_TYPES,
        "description": "The types of the fields of `input`, such as `numeric` or `timestamptz`.",
    },
    "trigger_types": {**_TYPES, "description": "The types of the fields of `trigger`."},
    "answer_types": {
        "type": "object",
        "additionalProperties": _TYPES,
        "description": "The types of the fields of the rows in `answers`, by step ID.",
    },
    "crash": {
        **_object_schema(
            {"before": _STEP, "during": _STEP, "after": _STEP},
            doc="The step before, during or after which the worker crashes.",
        ),
        "minProperties": 1,
        "maxProperties": 1,
    },
    "expect": _object_schema(EXPECT, doc="The expected outcome. `state` defaults to COMPLETED."),
}


def schema() -> dict[str, Any]:
    """Return the JSON Schema of a test case file."""
    cases = {"type": "array", "minItems": 1, "items": _object_schema(CASE, "name", "expect")}
    process = {"type": "string", "description": "The name of the process under test."}
    root = _object_schema({"process": process, "cases": cases}, "process", "cases")
    return {"$schema": DRAFT, "title": "Molecule test cases", **root}
