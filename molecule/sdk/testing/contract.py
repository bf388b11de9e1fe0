"""Check the contract that every component must meet, using its spec and its example."""

import asyncio
import sys
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import asdict, replace
from inspect import iscoroutinefunction
from itertools import cycle, islice
from typing import Any, Final

from molecule.component.contract import (
    Emit,
    EndExecution,
    ListStep,
    Operation,
    Pause,
    StepContext,
)
from molecule.component.registry import Component, Kind, Registry
from molecule.component.spec import ConnectorSpec, Example, FieldKind, Spec
from molecule.config import Limits
from molecule.data.lists import packed_lists
from molecule.definition.process.model import StepNode
from molecule.definition.process.parser import parse_process
from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.document import Document
from molecule.model.effect import Effect
from molecule.model.errors import Finding, StepError
from molecule.sdk.testing.assertions import Problems, require
from molecule.sdk.testing.batch_sizes import check_batch_sizes
from molecule.sdk.testing.builders import (
    MissingSecret,
    installed_components,
    make_client,
    make_context,
    make_document,
    make_step,
    make_trigger,
)

_Output = tuple[str | None, Any]
_SUMMARY_LENGTH_MAX: Final = 100
_BATCHED_ROWS_MIN: Final = 9
_INVALID_VALUES: Final = {
    FieldKind.EXPRESSION: "[1]",
    FieldKind.MAPPING: "[1]",
    FieldKind.TEMPLATE: "'${('",
    FieldKind.TEXT: "[1]",
    FieldKind.CODE: "[1]",
    FieldKind.TEXTS: "{a: 1}",
    FieldKind.TEXT_MAP: "[1]",
    FieldKind.INTEGER: "much",
    FieldKind.BOOLEAN: "perhaps",
    FieldKind.DURATION: "5",
    FieldKind.CHOICE: "zzz",
    FieldKind.TABLE: "[1]",
    FieldKind.TABLES: "[1]",
    FieldKind.CREDENTIAL: "hunter2",
    FieldKind.KEYS: "[]",
    FieldKind.RULES: "[1]",
    FieldKind.SCHEMA: "[1]",
    FieldKind.LAYOUT: "zzz",
    FieldKind.ANY: "[1]",
}


def components_in(package: str) -> list[Component]:
    """Return the installed components that a package or module defines.

    Raises `AssertionError` if there are none, so that a test cannot pass by checking nothing.
    """
    components = [
        component
        for component in installed_components().components()
        if f"{component.build.__module__}.".startswith(f"{package}.")
    ]
    require(
        components,
        f"{package} has no installed components; list its modules under the "
        "`molecule.components` entry points and install it",
    )
    return components


def check_contract(component: Component, registry: Registry | None = None) -> None:
    """Run every check that applies to the component. Nothing is sent.

    Raises `ContractViolations`, which lists all problems.
    """
    with Problems() as problems:
        collect_violations(component, registry or installed_components(), problems)


def collect_violations(component: Component, registry: Registry, problems: Problems) -> None:
    """Run every check that applies to the component, and add its violations to `problems`."""
    for check in CHECKS[component.kind]:
        with problems.of(component.type):
            check(component, registry)


def check_spec(component: Component, _registry: Registry) -> None:
    """Check that the spec has everything that the reference and the editor schema need."""
    spec = component.spec
    with Problems() as problems:
        problems.expect(spec.summary.endswith("."), "the summary must end with a full stop")
        problems.expect(
            len(spec.summary) <= _SUMMARY_LENGTH_MAX,
            f"the summary must have at most {_SUMMARY_LENGTH_MAX} characters",
        )
        for name, field in spec.fields.items():
            problems.expect(
                field.doc.endswith((".", ":")), f"the description of {name} must be a sentence"
            )
            if field.kind is FieldKind.CHOICE:
                is_valid = field.default is None or field.default in field.choices
                problems.expect(is_valid, f"the default of {name} is not one of its choices")
            if field.kind is FieldKind.INTEGER:
                problems.expect(field.maximum is not None, f"{name} needs a maximum")
        problems.expect(component.build.__doc__, "the class needs a docstring")
        problems.expect(_example(component).config.strip(), "the example is empty")


def check_effect(component: Component, registry: Registry) -> None:
    """Check that a step is pure, or that an operation has an effect class and a target."""
    spec = _spec(component)
    with Problems() as problems:
        if component.kind != "operation":
            problems.expect(
                spec.effect is Effect.PURE, "a step must be pure; use an operation for effects"
            )
            return
        problems.expect(spec.effect is None, "declare `effect` on the class, not in the spec")
        problems.expect(
            (spec.connection or spec.has_sides) != bool(spec.inside),
            "set connection=True in the spec",
        )
        problems.expect(
            spec.inside or spec.has_sides or component.connector in registry.connectors,
            f"its connector {component.connector} is not installed",
        )
        effect = make_step(_example(component).config, registry).effect
        problems.expect(isinstance(effect, Effect), "`effect` must be an `Effect`")


def check_errors_documented(component: Component, _registry: Registry) -> None:
    """Check that an operation documents its errors and its behaviour in a failover."""
    spec = _spec(component)
    with Problems() as problems:
        problems.expect(
            spec.errors.strip(), "`errors` is empty; describe how the operation can fail"
        )
        problems.expect(spec.across_failover.strip(), "`across_failover` is empty")


def check_example(component: Component, registry: Registry) -> None:
    """Check that the example in a component's spec produces its documented output (`gives`).

    A step is run. For an operation, the request is only prepared and not sent.
    """
    example = _example(component)
    step = make_step(example.config, registry, example.processes)
    context = make_context(tables=example.tables)
    context = replace(context, names=replace(context.names, error=example.error))
    documents = [make_document(value) for value in example.given]
    outputs: list[_Output]
    if component.kind == "operation":
        if step.spec.per == "list":
            documents = [make_document(packed_lists.pack_documents(documents))]
        outputs = [_request(step.component, document, context) for document in documents]
    elif isinstance(step.component, ListStep):
        emitted = step.component.process_list(documents, context)
        outputs = [(emit.path, emit.document.value) for emit in emitted]
    else:
        outputs = [
            output
            for document in documents
            for output in _outputs(step, document, context, example)
        ]
    require(
        tuple(outputs) == tuple(example.gives),
        f"the example gives {tuple(outputs)!r}, but its spec says {example.gives!r}",
    )


def check_batches(component: Component, registry: Registry) -> None:
    """Check that a component that takes batches treats its example alike at every batch size."""
    example = _example(component)
    step = make_step(example.config, registry, example.processes)
    declared, is_operation = step.capabilities, component.kind == "operation"
    takes_batches = declared.writes_batches if is_operation else declared.takes_long_lists
    if example.given and (step.spec.by_row or takes_batches):
        values = islice(cycle(example.given), max(len(example.given), _BATCHED_ROWS_MIN))
        check_batch_sizes(example.config, list(values), registry, example.tables)


def check_field_validation(component: Component, registry: Registry) -> None:
    """Check that the parser reports each missing, unknown or invalid field of a step."""
    spec = _spec(component)
    with Problems() as problems:
        messages = [finding.what for finding in _findings(component, "zzz: 1", registry)]
        problems.expect("unknown field zzz" in messages, "an unknown field is accepted")
        is_missing = "connection is missing" in messages
        problems.expect(is_missing == spec.connection, "declare a connection with connection=True")
        for name, field in spec.fields.items():
            is_missing = f"{name} is missing" in messages
            problems.expect(
                is_missing == field.required, f"the parser and the spec disagree about {name}"
            )
            needs_more = any(one.required for one in spec.fields.values() if one is not field)
            if field.kind is FieldKind.ANY and (spec.connection or spec.has_sides or needs_more):
                continue  # Only the constructor validates it, once the step is complete.
            findings = _findings(component, f"{name}: {_INVALID_VALUES[field.kind]}", registry)
            problems.expect(
                any(finding.where.startswith(f"steps[0].{name}") for finding in findings),
                f"{name} accepts the invalid value {_INVALID_VALUES[field.kind]}",
            )


def check_connector(component: Component, registry: Registry) -> None:
    """Check that secrets can be set only in an environment, and that the example is valid."""
    spec = _connector_spec(component)
    with Problems() as problems:
        problems.expect(
            set(spec.addresses) <= set(spec.fields), "`addresses` lists an undeclared field"
        )
        secrets = {
            name for name, field in spec.fields.items() if field.kind is FieldKind.CREDENTIAL
        }
        problems.expect(
            secrets <= set(spec.addresses), "`addresses` must list every credential field"
        )
        client = make_client(component.type, spec.example.config, registry=registry)
        for method in ("open", "close", "test"):
            problems.expect(
                iscoroutinefunction(getattr(client, method)), f"`{method}` must be async"
            )


def check_missing_library(component: Component, registry: Registry) -> None:
    """Check that `open` raises `missing_library` if the connector's libraries are absent."""
    spec = _connector_spec(component)
    if not spec.libraries:
        return
    code = ""
    # The caller's thread may already be running an event loop.
    with _hidden(spec.libraries), ThreadPoolExecutor(1) as thread:
        try:
            client = make_client(component.type, spec.example.config, registry=registry)
            thread.submit(asyncio.run, client.open()).result()
        except StepError as error:
            code = error.error_code
        except ImportError:
            code = "ImportError"
        except MissingSecret:
            raise AssertionError(
                "`open` must import its libraries before it reads a secret"
            ) from None
    require(code == "missing_library", "without its libraries, `open` must raise missing_library()")


def check_trigger(component: Component, registry: Registry) -> None:
    """Check that the example of a trigger is valid."""
    trigger = make_trigger(_example(component).config, registry)
    require(callable(trigger.run), "`run` must be a method")


_STEP_CHECKS: Final = (
    check_spec,
    check_effect,
    check_example,
    check_batches,
    check_field_validation,
)
CHECKS: Final[dict[Kind, tuple[Callable[[Component, Registry], None], ...]]] = {
    "step": _STEP_CHECKS,
    "operation": (*_STEP_CHECKS, check_errors_documented),
    "connector": (check_spec, check_connector, check_missing_library),
    "trigger": (check_spec, check_trigger),
}


def _example(component: Component) -> Example:
    if component.spec.example is None:
        raise AssertionError("the spec needs an example")
    return component.spec.example


def _spec(component: Component) -> Spec:
    if isinstance(component.spec, Spec):
        return component.spec
    raise AssertionError("it must be declared with a `Spec`")


def _connector_spec(component: Component) -> ConnectorSpec:
    if isinstance(component.spec, ConnectorSpec):
        return component.spec
    raise AssertionError("it must be declared with a `ConnectorSpec`")


def _request(operation: Operation, document: Document, context: StepContext) -> _Output:
    request = operation.prepare(document, context)
    is_storable = decode_value(encode_value(request.body)) == request.body
    require(is_storable, "the request body changes when it is stored")
    is_repeatable = operation.prepare(document, context) == request
    require(is_repeatable, "`prepare` must return the same request every time")
    return request.target, request.body


def _outputs(
    step: StepNode, document: Document, context: StepContext, example: Example
) -> list[_Output]:
    before = encode_value([document.value, document.properties])
    try:
        emitted = step.component.process(document, context)
    except StepError as error:
        return [(error.error_code, error.message)]
    is_unchanged = encode_value([document.value, document.properties]) == before
    require(is_unchanged, "`process` must not modify its input document")
    if isinstance(emitted, EndExecution):
        return []
    if isinstance(emitted, Pause):
        return [("waits", {name: value for name, value in asdict(emitted).items() if value})]
    emits: Sequence[Emit] = [emitted] if isinstance(emitted, Emit) else emitted
    for emit in emits:
        require(
            example.properties is None or emit.document.properties == example.properties,
            f"the output has the properties {emit.document.properties!r}",
        )
        require(emit.path is None or emit.path in step.paths, f"there is no path {emit.path}")
    return [(emit.path, emit.document.value) for emit in emits]


def _findings(component: Component, field: str, registry: Registry) -> Sequence[Finding]:
    text = f"molecule: 2\nprocess: p\nsteps: [{{id: it, type: {component.type}, {field}}}]\n"
    return parse_process(text.encode(), "p.yaml", registry, Limits()).findings


@contextmanager
def _hidden(libraries: Sequence[str]) -> Iterator[None]:
    """Make imports of these libraries fail."""
    roots = {library.partition(".")[0] for library in libraries}
    # A submodule that is already loaded can be imported without its root.
    loaded = {name: one for name, one in sys.modules.items() if name.partition(".")[0] in roots}
    blocked: dict[str, Any] = dict.fromkeys((*roots, *libraries, *loaded))
    sys.modules.update(blocked)
    try:
        yield
    finally:
        for name in blocked:
            del sys.modules[name]
        sys.modules.update(loaded)
