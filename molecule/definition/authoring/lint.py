"""Check a repository offline, without a cluster.

The errors are those that `apply` would report, for every environment. Lint reports more warnings
than `apply` does. If an environment is strict, a warning with a code is an error.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

from molecule.component.registry import Registry
from molecule.definition import package
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.record_safety import own_source, turns
from molecule.definition.authoring import hardcoded_secrets
from molecule.definition.mistakes import lint_warnings
from molecule.definition.process import accepted_warnings, fast_failover
from molecule.definition.process.checks.volatile_checks import VOLATILE
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.resources import key_tables
from molecule.definition.resources.build_results import ParsedRepository
from molecule.definition.shapes import inferred, reporting
from molecule.definition.syntax import ignored_files
from molecule.definition.syntax.findings import Advisory, Findings, OptionalAdvisory
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes, load
from molecule.model.effect import Effect
from molecule.model.errors import Finding
from molecule.model.settings.limits import Limits
from molecule.model.types.shapes import UNKNOWN

_SCANNED_FOLDERS: Final = ("processes", "connections", "environments")

type _KnownFields = frozenset[str] | None
"""The names of a document's fields, or None if they are unknown."""


@dataclass(frozen=True, slots=True)
class LintResult:
    """The errors and warnings of a repository, deduplicated and sorted by position."""

    faults: tuple[Finding, ...]
    warnings: tuple[Finding, ...]
    suggestions: tuple[Finding, ...] = ()
    """Optional improvements and advisories, which never fail a check."""


def lint(
    files: Mapping[str, bytes], registry: Registry, limits: Limits, environment: str = ""
) -> LintResult:
    """Return the errors and warnings for `files`, keyed by path from the repository root.

    With `environment`, the other environments are not checked.
    """
    read = package.read(files, registry, limits)
    return lint_parsed(files, read, registry, limits, only=environment)


def lint_parsed(
    files: Mapping[str, bytes],
    read: ParsedRepository,
    registry: Registry,
    limits: Limits,
    deployed: package.Deployed | None = None,
    *,
    only: str = "",
) -> LintResult:
    """Like `lint`, for files that have been read. With `deployed`, check only its environment."""
    errors, warnings = [*read.findings, *read.refusals()], list(read.warnings)
    environments = [
        file.stem
        for file in map(PurePosixPath, sorted(files))
        if file.parts[0] == "environments" and file.suffix == ".yaml"
    ]
    only, strict = deployed.environment if deployed else only, []
    for environment in [only] if only else environments:
        built = package.build(files, environment, registry, limits, deployed, parsed=read.by_file)
        errors += built.findings
        warnings += built.warnings
        strict += [environment] if built.is_strict else []
    roots = {path: process.root for path, process in read.by_file.items()}
    unparsed = sorted(files.keys() - roots.keys())
    roots |= {path: root for path in unparsed if (root := _load_root(files, path, limits))}
    input_fields = _input_fields_by_process(roots)
    for path, root in roots.items():
        folder = path.partition("/")[0]
        if folder in _SCANNED_FOLDERS:
            findings = Findings(path, limit=limits.findings_max)
            hardcoded_secrets.warn(root, findings, folder)
            warnings += findings.warnings_in_order()
    warnings += ignored_files.warnings(files)
    for definition in read.definitions.values():
        file, fields = definition.file, input_fields.get(definition.name)
        root, start = roots[file], None
        if "owner" not in root.items:
            what = "the process has no owner to contact when it fails"
            warnings.append(Finding(file, root.line, root.column, "", what, "add `owner: NAME`"))
        if fields:
            start = inferred.record(dict.fromkeys(sorted(fields), UNKNOWN))
            warnings += lint_warnings.find(definition, root, start)
        if not definition.declares_shapes():
            content, tables = files[file], read.tables
            warnings += reporting.absent_field_warnings(definition, root, content, tables, start)
        warnings += read.by_file[file].warnings
    warnings = [
        each
        for each in warnings
        if not (each.file in roots and accepted_warnings.is_accepted(each, roots[each.file]))
    ]
    if strict:
        refused = {(each.file, each.where, each.code) for each in errors}
        others = (x for x in warnings if (x.file, x.where, x.code) not in refused)
        errors += _refusals(others, read, roots, strict[0])
    error_positions = {(finding.file, finding.line, finding.column) for finding in errors}
    suggestions = [
        *_suggest_fast_failover(read.definitions.values(), roots),
        *_suggest_verify(read.definitions.values(), roots),
        *_suggest_key_tables(read.definitions.values(), roots),
    ]
    with_schemas = {each.file for each in read.definitions.values() if each.schemas}
    other_warnings: list[Finding] = []
    for finding in warnings:
        if (finding.file, finding.line, finding.column) not in error_positions:
            is_optional = isinstance(finding, Advisory) and finding.file not in with_schemas
            is_optional |= isinstance(finding, OptionalAdvisory)
            (suggestions if is_optional else other_warnings).append(finding)
    return LintResult(
        _sorted_unique(errors), _sorted_unique(other_warnings), _sorted_unique(suggestions)
    )


def _refusals(
    warnings: Iterable[Finding],
    read: ParsedRepository,
    roots: Mapping[str, YamlNode],
    environment: str,
) -> Iterator[Finding]:
    """Yield an error for each coded warning in a file that a deployment would activate."""
    deployed = {
        file: definition
        for definition in read.definitions.values()
        if not definition.trigger.capabilities.is_called
        for file in (definition.file, *definition.calls)
    }
    for warning in warnings:
        if warning.code and warning.file in deployed:
            root = roots.get(warning.file)
            step = accepted_warnings.step_of(warning, deployed[warning.file], root) if root else ""
            yield accepted_warnings.refusal(warning, step, environment)


def _suggest_fast_failover(
    definitions: Iterable[ProcessDefinition], roots: Mapping[str, YamlNode]
) -> Iterator[Finding]:
    """Suggest the option for eligible processes that call another system and do not set it."""
    for definition in definitions:
        options, trigger, root = definition.options, definition.trigger, roots[definition.file]
        node = root.items.get("options", root.items["process"])
        if (
            fast_failover.OPTION not in node.items
            and not trigger.capabilities.is_called
            and options.durability != VOLATILE
            and any(step.connections for step in definition.all_steps())
            and not any(fast_failover.hazards(options, trigger, definition.steps))
            and not _relies_on_turns(definition)
        ):
            what = "every step is safe to repeat, so failover need not wait for a lost node's lease"
            hint = "set `fast_failover: true`, or `false` to hide this suggestion"
            yield Finding(definition.file, node.line, node.column, "options", what, hint)


def _relies_on_turns(definition: ProcessDefinition) -> bool:
    """Return whether runs, records or a source's events take turns, which the option would end."""
    if turns.decide(definition, own_source.find(definition)).takes_turns:
        return True
    trigger = definition.trigger
    is_unordered = (
        trigger.config.has("partitioned") and trigger.config.anything("partitioned") == "none"
    )
    has_source_order = trigger.consumes and not (trigger.capabilities.is_schedule or is_unordered)
    has_writes = any(map(step_roles.delivers, definition.all_steps()))
    return bool(definition.write_order.writes) or (has_source_order and has_writes)


def _suggest_verify(
    definitions: Iterable[ProcessDefinition], roots: Mapping[str, YamlNode]
) -> Iterator[Finding]:
    """Suggest `verify` for a `once` request to a system that the process shows how to query."""
    for definition in definitions:
        steps = [one for one in step_roles.nested(definition.steps) if one.connection]
        readable = {one.connection for one in steps if one.effect is Effect.PURE}
        nodes = all_nodes(roots[definition.file])
        paths = {(one.line, one.column): at for at, one in nodes if one.kind == "map"}
        for step in steps:
            is_open = step.effect is Effect.ONCE and step.has_default_effect and step.verify is None
            # A mailbox that can be read does not show which mail was delivered.
            can_ask = step.connection in readable and (step.is_over_http or "table" in step.config)
            if is_open and can_ask and step.place.file == definition.file:
                what = (
                    "this step runs at most once and has no `verify`, so a request that gets no "
                    "response must be resolved by an operator"
                )
                hint = (
                    f"add `verify` steps that ask {step.connection} whether it arrived, or set "
                    "`effect: once` to hide this suggestion"
                )
                position = (step.place.line, step.place.column)
                where = paths.get(position, "")
                yield OptionalAdvisory(definition.file, *position, where, what, hint)


def _suggest_key_tables(
    definitions: Iterable[ProcessDefinition], roots: Mapping[str, YamlNode]
) -> Iterator[Finding]:
    """Suggest declaring the key tables in each environment that declares none."""
    names = sorted({name for definition in definitions for name, _ in key_tables.uses(definition)})
    for path, root in roots.items():
        if names and path.startswith("environments/") and key_tables.FIELD not in root.items:
            what = "key tables are not declared, so a misspelled name would create a new table"
            hint = f"check these names, and add `{key_tables.FIELD}: [{', '.join(names)}]`"
            yield Finding(path, root.line, root.column, "", what, hint)


def _load_root(files: Mapping[str, bytes], path: str, limits: Limits) -> YamlNode | None:
    if not path.endswith(".yaml") or path.startswith(("connectors/", "schemas/")):
        return None
    root = load(files[path], Findings(path, limit=1), limits)
    return root if root is not None and root.kind == "map" else None


def _input_fields_by_process(roots: Mapping[str, YamlNode]) -> dict[str, _KnownFields]:
    """Return the input document fields of each process, as inferred from its test cases."""
    by_process: dict[str, _KnownFields] = {}
    for path, root in roots.items():
        process, cases = root.items.get("process"), root.items.get("cases")
        if not path.startswith("tests/") or process is None or cases is None:
            continue
        for case in cases.elements:
            input_node = case.items.get("input")
            if input_node is None or (input_node.kind == "list" and not input_node.elements):
                continue  # The case has no input document, so it says nothing about fields.
            fields = _fields(input_node.elements if input_node.kind == "list" else [input_node])
            before = by_process.get(process.text, frozenset())
            merged = None if fields is None or before is None else fields | before
            by_process[process.text] = merged
    return by_process


def _fields(documents: Iterable[YamlNode]) -> _KnownFields:
    names: set[str] = set()
    for document in documents:
        if document.kind != "map":
            return None
        names.update(document.items)
    return frozenset(names)


def _sorted_unique(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    unique = dict.fromkeys(findings)
    return tuple(sorted(unique, key=lambda finding: (finding.file, finding.line, finding.column)))
