"""Generate the tables of releases, extras and locations of the built-in components.

The cluster's rules and the model need these facts, but their layers may not import components.
Commands need the locations to import only the components that they use.
"""

import json
import re
import sys
import tomllib
from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, Final

from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, RULES_VERSION
from molecule.component.registry import Component, Registry, built_in_components
from molecule.component.spec import ConnectorSpec, Field
from molecule.model.settings.optional_extras import CORE_EXTRAS
from tools.repository import ROOT

_MODULE: Final = "molecule/model/settings/declared_components.py"
_HEAD: Final = '''"""The releases and extras that the built-in components declare in their specs.

`./dev docs` generates this file for the layers that may not import components. Do not edit it.
"""

from typing import Final
'''
_INDEX_MODULE: Final = "molecule/component/built_in_index.py"
_INDEX_HEAD: Final = '''"""The class of each built-in component.

A command uses this index to import only the components that a repository names.

`./dev docs` generates this file. Do not edit it.
"""

# fmt: off
from typing import Final
'''


def files() -> dict[str, str]:
    """Return the content of the generated modules, by path."""
    registry = built_in_components()
    return {_MODULE: source(registry), _INDEX_MODULE: index_source(registry)}


def index_source(registry: Registry) -> str:
    """Return the generated index of these components."""
    classes: dict[str, Mapping[str, Any]] = {
        "STEPS": {name: one.build for name, one in registry.steps.items()},
        "CONNECTORS": {name: one.build for name, one in registry.connectors.items()},
        "TRIGGERS": {name: one.build for name, one in registry.triggers.items()},
        "PROTOCOLS": {name: type(one) for name, one in registry.protocols.items()},
        "PROFILE_PROTOCOLS": {name: type(one) for name, one in registry.profile_protocols.items()},
    }
    tables = {
        f"{table}: Final[dict[str, str]]": {
            name: f"{cls.__module__}:{cls.__qualname__}" for name, cls in by_name.items()
        }
        for table, by_name in classes.items()
    }
    return _module(_INDEX_HEAD, tables)


def source(registry: Registry) -> str:
    """Return the generated module for these components."""
    tables: dict[str, Mapping[Any, Any]] = {
        "COMPONENTS: Final[dict[str, int]]": component_rules(registry),
        "FIELDS: Final[dict[tuple[str, str], int]]": field_rules(registry),
        "ENVIRONMENT_FIELDS: Final[dict[tuple[str, str], int]]": environment_rules(registry),
        "EXTRA_MODULES: Final[dict[str, tuple[str, ...]]]": extra_modules(registry),
        "CONNECTOR_EXTRAS: Final[dict[str, str]]": {
            name: spec.extra for name, spec in _connectors(registry) if spec.extra
        },
    }
    return _module(_HEAD, tables)


def _module(head: str, tables: Mapping[str, Mapping[Any, Any]]) -> str:
    parts = [head]
    for name, table in tables.items():
        rows = "".join(f"    {key!r}: {value!r},\n" for key, value in sorted(table.items()))
        body = f"\n{rows}" if rows else ""
        parts.append(f"{name} = {{{body}}}\n".replace("'", '"'))
    return "\n".join(parts)


def current_release() -> str:
    """Return the release that is being developed, such as `0.9.0`."""
    return ".".join(_project()["version"].split(".")[:3])


def component_rules(registry: Registry) -> dict[str, int]:
    """Return the rules version of each step, operation and trigger that the last release lacks."""
    return {
        one.type: _rules(one.since)
        for one in registry.components()
        if one.kind != "connector" and _rules(one.since) > OLDEST_LIVE_RULES
    }


def field_rules(registry: Registry) -> dict[tuple[str, str], int]:
    """Return the rules version of each newer field or value that `environment_rules` lacks."""
    listed = environment_rules(registry)
    return {
        (component.type, path): rules
        for component, path, rules in _newer_fields(registry)
        if (component.type, path) not in listed
    }


def environment_rules(registry: Registry) -> dict[tuple[str, str], int]:
    """Return the rules version of each connector's field that is gated in environments too."""
    return {
        (component.type, path): rules
        for component, path, rules in _newer_fields(registry)
        if component.kind == "connector" and _is_new_to_all(path, rules, registry)
    }


def _newer_fields(registry: Registry) -> Iterator[tuple[Component, str, int]]:
    """Yield each field or value that is newer than its component, with its rules version."""
    for component in registry.components():
        for path, release in _field_releases(component.spec.fields):
            if (rules := _rules(release)) > _rules(component.since):
                yield component, path, rules


def _is_new_to_all(path: str, rules: int, registry: Registry) -> bool:
    """Return whether no connector had the field before: an environment names no connector."""
    return all(
        max(_rules(spec.since), _rules(spec.fields[path].since)) >= rules
        for _, spec in _connectors(registry)
        if path in spec.fields
    )


def _field_releases(fields: Mapping[str, Field], prefix: str = "") -> Iterator[tuple[str, str]]:
    for name, field in fields.items():
        path = prefix + name
        if field.since:
            yield path, field.since
        yield from ((f"{path}={value}", release) for value, release in field.values_since)
        yield from _field_releases(field.parts or {}, f"{path}.")


def extra_modules(registry: Registry) -> dict[str, tuple[str, ...]]:
    """Return the modules by which a node detects each extra that a connector defines."""
    implied: dict[str, tuple[str, ...]] = {}
    declared: dict[str, tuple[str, ...]] = {}
    for _, spec in _connectors(registry):
        declared |= spec.extra_modules
        if spec.extra and spec.extra not in CORE_EXTRAS:
            modules = (*implied.get(spec.extra, ()), *_optional_modules(spec))
            implied[spec.extra] = tuple(dict.fromkeys(modules))
    return implied | declared


def problems(registry: Registry | None = None) -> list[str]:
    """Report each release or extra that is missing or wrong, and how to fix it."""
    registry = registry or built_in_components()
    found = [
        f"{one.kind} {one.type}: {problem}"
        for one in registry.components()
        for problem in (*_release_problems(one, registry), *_library_problems(one.spec))
    ]
    extras = _project()["optional-dependencies"]
    modules = extra_modules(registry)
    found += [
        f'pyproject.toml: add `{name} = ["PACKAGE>=VERSION"]` to [project.optional-dependencies], '
        f"with the packages that provide {', '.join(modules[name]) or 'its libraries'}; add "
        f"`{name}` to the extra `all`; then run ./dev lock"
        for name in sorted(modules.keys() - extras.keys())
    ]
    in_all = re.findall(r"[\w-]+", extras["all"][0].partition("[")[2])
    found += [
        f"pyproject.toml: add `{name}` to the extra `all`, and run ./dev lock"
        # Kerberos is compiled against headers that most machines lack.
        for name in sorted(extras.keys() - {*in_all, "all", "kerberos"})
    ]
    found += [
        f'pyproject.toml: no connector declares the extra `{name}`; set extra="{name}" in its spec'
        for name in sorted(extras.keys() - {*modules, *CORE_EXTRAS, "all"})
    ]
    return found


def _release_problems(component: Component, registry: Registry) -> Iterator[str]:
    current = current_release()
    named = {component.since, *(release for _, release in _field_releases(component.spec.fields))}
    for release in sorted(named - {"", current}):
        yield f'"{release}" is not the next release, "{current}"; remove it if it is released'
    # The fix for the members of a new connector is in the connector's spec.
    connector = registry.connectors.get(component.connector, component)
    is_covered = connector is not component and _is_new(connector) and not component.spec.since
    if _is_new(component) and not component.since and not is_covered:
        yield f'no release has it yet, so set since="{current}" in its spec'


def _library_problems(spec: object) -> Iterator[str]:
    if isinstance(spec, ConnectorSpec) and not spec.extra and (modules := _optional_modules(spec)):
        yield f'no extra installs {", ".join(modules)}; set extra="NAME" in its spec'


def _connectors(registry: Registry) -> Iterator[tuple[str, ConnectorSpec]]:
    for name, component in sorted(registry.connectors.items()):
        if isinstance(component.spec, ConnectorSpec):
            yield name, component.spec


def _optional_modules(spec: ConnectorSpec) -> list[str]:
    """Return the top-level modules of a connector's libraries that a plain install lacks."""
    always = {re.split(r"[^\w-]", one)[0].replace("-", "_") for one in _project()["dependencies"]}
    return [name for name in _library_modules(spec) if name not in always]


def _library_modules(spec: ConnectorSpec) -> list[str]:
    modules = dict.fromkeys(library.partition(".")[0] for library in spec.libraries)
    return [name for name in modules if name not in sys.stdlib_module_names]


def _is_new(component: Component) -> bool:
    return f"{component.kind} {component.type}" not in _released_components()


def _rules(release: str) -> int:
    """Return the rules version for a `since`, which can only name the next release."""
    return RULES_VERSION if release else OLDEST_LIVE_RULES


@cache
def _released_components() -> frozenset[str]:
    *_, newest = _recorded("releases.json")
    return frozenset(_recorded(f"{newest}/surface.json")["component"])


def _recorded(path: str) -> Any:
    return json.loads((ROOT / "tests/upgrade" / path).read_text("utf-8"))


@cache
def _project() -> Any:
    return tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]


if __name__ == "__main__":
    for path, content in files().items():
        (ROOT / path).write_text(content, encoding="utf-8")
