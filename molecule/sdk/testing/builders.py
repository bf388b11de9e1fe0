"""Build components from YAML with the real parser, and build the values that they receive.

Invalid YAML or settings raise `AssertionError` with the findings that `molecule process lint`
would report.
"""

import asyncio
import dataclasses
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import cache, partial
from inspect import cleandoc
from textwrap import dedent, indent
from typing import Any

from molecule.component.contract import CallContext, Emit, Reply, ReportSent, StepContext, Table
from molecule.component.http.paging import perform_all
from molecule.component.registry import Registry, discover
from molecule.component.triggering import Trigger
from molecule.config import Limits
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.process.parser import parse_process
from molecule.definition.process.subprocess_calls import ProcessIndex
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import load
from molecule.definition.syntax.value_reader import ValueReader
from molecule.expression.names import Names
from molecule.expression.state.shared_state import SharedState
from molecule.model.document import Document, DocumentRef
from molecule.model.errors import Finding, StaleToken
from molecule.model.naming.ids import DocumentId, EffectKey


@cache
def installed_components() -> Registry:
    """Return the built-in components and those of all installed extensions."""
    return discover()


def make_document(value: Any, **properties: Any) -> Document:
    """Return a document with this value and these properties."""
    return Document(DocumentId("0"), value, properties=properties)


def make_context(
    names: Names | None = None, tables: Mapping[str, str] | None = None
) -> StepContext:
    """Return the context of a step. `tables` maps the names of lookup tables to CSV text."""
    parsed = {name: make_table(name, text) for name, text in (tables or {}).items()}
    return StepContext("step", names or Names(shared=SharedState()), parsed)


def make_table(name: str, text: str) -> Table:
    """Parse a lookup table from CSV text."""
    findings = Findings(f"{name}.csv", limit=Limits().findings_max)
    table = read_table(name, text.encode(), findings)
    if table is None:
        raise _invalid(findings.errors)
    return table


def make_step(
    config: str, registry: Registry | None = None, processes: Mapping[str, str] | None = None
) -> StepNode:
    """Parse the YAML of a step or operation, without its `id`. The instance is `.component`.

    `processes` holds the YAML of the processes that the step calls, by name.
    """
    return parse_definition(steps_yaml(config), registry, processes or {}).steps[0]


def steps_yaml(config: str) -> str:
    """Return the `steps` of a process that has only this step."""
    fields = indented(config)
    if fields.lstrip().startswith("{"):
        return f"steps:\n  - {{id: it,\n    {fields.strip()[1:-1]}}}\n"
    return f"steps:\n  - id: it\n{fields}\n"


def make_trigger(config: str, registry: Registry | None = None) -> Trigger:
    """Parse the YAML of a trigger and return its instance."""
    body = f"trigger:\n{indented(config)}\nsteps: [{{id: a, type: stop}}]\n"
    instance: Trigger = parse_definition(body, registry, {}).trigger.component
    return instance


def make_client(
    type_: str,
    settings: str,
    secrets: Mapping[str, str] | None = None,
    registry: Registry | None = None,
) -> Any:
    """Return an unopened connector. `secrets` maps references such as `env:KEY` to secrets."""
    registry = registry or installed_components()
    component = registry.connector(type_)
    fields, limits = component.spec.fields, Limits()
    findings = Findings("c.yaml", limit=limits.findings_max)
    root = load(settings.encode(), findings, limits)
    if root is None:
        raise _invalid(findings.errors)
    reader = ValueReader(findings, registry.expressions, limits)
    reader.reject_unknown_fields(root, fields, "")
    config = reader.config(root, fields, "")
    if config is None or findings.errors:
        raise _invalid(findings.errors)
    return component.make(config, partial(_secret, secrets or {}))


class MissingSecret(AssertionError, KeyError):
    """Raised when a connector reads a secret that its test did not supply."""

    def __str__(self) -> str:
        return (
            f"the connection needs the secret {self.args[0]}, which the test did not supply; "
            f'pass secrets={{"{self.args[0]}": "..."}}'
        )


def _secret(secrets: Mapping[str, str], reference: str) -> str:
    try:
        return secrets[reference]
    except KeyError:
        raise MissingSecret(reference) from None


@dataclass
class Fence:
    """A fake `before_send` callback: the fencing check that precedes each request.

    It counts its calls in `asked`. If `down` is set, it raises `StaleToken`, like the real check on
    a node that has lost the execution.
    """

    down: bool = False
    asked: int = 0

    def __call__(self) -> None:
        """Allow or refuse one send."""
        self.asked += 1
        if self.down:
            raise StaleToken("moved", held=1, current=2)


def make_call(
    key: str = "e1/it/0",
    *,
    timeout_s: float = 60.0,
    fence: Fence | None = None,
    keep: Callable[[bytes], Awaitable[DocumentRef]] | None = None,
    trace: Mapping[str, str] | None = None,
    report_sent: ReportSent | None = None,
) -> CallContext:
    """Return the context of a call with this effect key. Requires a running event loop."""
    deadline = asyncio.get_running_loop().time() + timeout_s
    call = CallContext(
        EffectKey(key), timeout_s, deadline, fence or Fence(), keep=keep, trace=trace or {}
    )
    return replace(call, report_sent=report_sent) if report_sent else call


async def run_operation(client: Any, config: str, value: Any, **call: Any) -> Reply:
    """Perform an operation on one value, with all its pages. Other arguments go to `make_call`."""
    operation = make_step(config).component
    request = operation.prepare(make_document(value), make_context())
    return await perform_all(operation, client, request, make_call(**call), asyncio.sleep)


def run_step(config: str, value: Any) -> list[Any]:
    """Run a `Step` that does not pause or end the execution. Return its output values."""
    emitted = make_step(config).component.process(make_document(value), make_context())
    return [emit.document.value for emit in ([emitted] if isinstance(emitted, Emit) else emitted)]


def indented(config: str) -> str:
    """Indent YAML so that it can follow a key of the first or second level."""
    lines = (line for line in config.splitlines() if line.strip())
    return indent(dedent("\n".join(lines)), "    ")


def parse_definition(
    body: str, registry: Registry | None, processes: Mapping[str, str]
) -> ProcessDefinition:
    """Parse the YAML of a process, from after its name."""
    called = {f"processes/{name}.yaml": cleandoc(text).encode() for name, text in processes.items()}
    registry = registry or installed_components()
    parsed = parse_process(
        f"molecule: 2\nprocess: p\n{body}".encode(),
        "p.yaml",
        # An engine remembers the variables that earlier processes have read.
        dataclasses.replace(registry, expressions=registry.expressions.with_functions(())),
        Limits(),
        processes=ProcessIndex(called, Limits()),
    )
    if parsed.definition is None:
        raise _invalid(parsed.findings)
    return parsed.definition


def _invalid(findings: Iterable[Finding]) -> AssertionError:
    return AssertionError("\n".join(map(str, findings)))
