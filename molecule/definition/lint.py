"""Check a repository offline, without a cluster.

The errors are those that `apply` would report, for every environment. Lint reports more warnings
than `apply` does.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import exposed, large_files, overwriting, package
from molecule.definition.advice import Advice, Fields
from molecule.definition.findings import Findings
from molecule.definition.yaml_guard import Node, load
from molecule.model.errors import Finding

_READ_BY_PEOPLE: Final = ("processes", "connections", "environments")


@dataclass(frozen=True, slots=True)
class Linted:
    """The errors and warnings of a repository, deduplicated and sorted by position."""

    faults: tuple[Finding, ...]
    warnings: tuple[Finding, ...]


def lint(files: Mapping[str, bytes], registry: Registry, limits: Limits) -> Linted:
    """Return the errors and warnings for `files`, keyed by path from the repository root."""
    read = package.read(files, registry, limits)
    faults, warnings = list(read.findings), list(read.warnings)
    for file in map(PurePosixPath, sorted(files)):
        if file.parts[0] == "environments" and file.suffix == ".yaml":
            built = package.build(files, file.stem, registry, limits)
            faults += built.findings
            warnings += built.warnings
    roots = {path: root for path in sorted(files) if (root := _root(files, path, limits))}
    begins = _given(roots)
    for path, root in roots.items():
        folder = path.partition("/")[0]
        if folder in _READ_BY_PEOPLE:
            findings = Findings(path, bound=limits.findings_max)
            exposed.warn(root, findings, folder)
            warnings += findings.warnings_in_order()
    warnings += [
        Finding(
            path,
            1,
            1,
            "",
            "this file is ignored because its extension is .yml",
            "rename it to end in .yaml",
        )
        for path in files
        if path.endswith(".yml")
    ]
    for definition in read.definitions.values():
        findings = Findings(definition.file, bound=limits.findings_max)
        advice = Advice(definition, roots[definition.file], findings, read.tables, limits)
        advice.give(begins.get(definition.name))
        overwriting.warn(definition, findings)
        large_files.warn(definition, roots[definition.file], findings)
        warnings += findings.warnings_in_order()
    wrong = {(one.file, one.line, one.column) for one in faults}
    doubts = [one for one in warnings if (one.file, one.line, one.column) not in wrong]
    return Linted(_in_order(faults), _in_order(doubts))


def _root(files: Mapping[str, bytes], path: str, limits: Limits) -> Node | None:
    if not path.endswith(".yaml"):
        return None
    root = load(files[path], Findings(path, bound=1), limits)
    return root if root is not None and root.kind == "map" else None


def _given(roots: Mapping[str, Node]) -> dict[str, Fields]:
    """Return the input document fields of each process, as inferred from its test cases."""
    found: dict[str, Fields] = {}
    for path, root in roots.items():
        process, cases = root.items.get("process"), root.items.get("cases")
        if not path.startswith("tests/") or process is None or cases is None:
            continue
        for case in cases.elements:
            given = case.items.get("input")
            if given is None or (given.kind == "list" and not given.elements):
                continue  # The case has no input document, so it says nothing about fields.
            fields = _fields(given.elements if given.kind == "list" else [given])
            before = found.get(process.text, frozenset())
            both = None if fields is None or before is None else fields | before
            found[process.text] = both
    return found


def _fields(documents: Iterable[Node]) -> Fields:
    names: set[str] = set()
    for document in documents:
        if document.kind != "map":
            return None
        names.update(document.items)
    return frozenset(names)


def _in_order(findings: Iterable[Finding]) -> tuple[Finding, ...]:
    each = dict.fromkeys(findings)
    return tuple(sorted(each, key=lambda one: (one.file, one.line, one.column)))
