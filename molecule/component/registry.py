"""Declare components with decorators, and discover them by type name.

Built-in components are found by scanning packages. Extensions are found through the
`molecule.components` entry point group. The decorators only attach a declaration to a class, so
importing a module registers nothing; each program builds its own `Registry`.

A worker imports every component when it starts, because an upgrade may replace the files while it
runs. A command imports only the components that it uses, and finds them in `built_in_index.py`.

A type name can be registered only once. One class can implement several components, such as the
same operation for two connectors.
"""

import importlib
import pkgutil
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cache, partial
from importlib.metadata import EntryPoint, entry_points
from itertools import chain
from types import ModuleType
from typing import Any, Final, Literal

from molecule.component import built_in_index
from molecule.component.imported_api import ApiProtocol, Profile, ProfileProtocol
from molecule.component.lazy_table import LazyTable, Table, loaded_values
from molecule.component.spec import ConnectorSpec, Spec
from molecule.expression.engine import Engine
from molecule.expression.engine_factory import create_engine
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.settings import node_software
from molecule.model.settings.limits import Limits

BUILT_IN: Final = ("molecule.steps", "molecule.connectors", "molecule.triggers")
ENTRY_POINT_GROUP: Final = node_software.ENTRY_POINT_GROUP
_REQUIRED_MEMBERS: Final = {
    "step": (),
    "operation": ("effect", "default_output", "prepare", "perform"),
    "connector": ("open", "close", "test"),
    "trigger": ("run",),
}
"""The members required for each kind. They are documented in `contract.py` and `triggering.py`."""
_REPLACEABLE: Final = frozenset(
    {
        *("variable.set", "cache.add", "cache.find", "cache.clear", "distinct", "running_total"),
        *("sql.lookup", "xml.transform", "xml.split", "xml.combine", "sql.describe"),
        "transaction",
        "sync",
    }
)
"""Built-in types that yield to an extension, which may have had the name first."""
_REPLACEABLE_CONNECTORS: Final = frozenset(
    {"amqp1", "as2", "delta", "edi", "iceberg", "singer", "smb", "snowflake"}
)
"""Connectors that yield in the same way, with their members. So does each that declares `since`."""

Kind = Literal["step", "connector", "operation", "trigger"]
_MARK = "__molecule_component__"
_PROTOCOL_MARK = "__molecule_api_protocol__"
_PROFILE_MARK = "__molecule_profile_protocol__"


@dataclass(frozen=True, slots=True)
class Component:
    """A component class and its declaration. For a connector, `spec` is a `ConnectorSpec`."""

    kind: Kind
    type: str
    spec: Spec | ConnectorSpec
    build: Callable[..., Any]
    imported_for: str = ""
    """For an operation from a repository's `connectors/` folder: the connector that it uses."""
    connector_since: str = field(default="", kw_only=True)
    """The release that added its connector. The registry sets it."""

    @property
    def since(self) -> str:
        """The release that added the component, or "" if it declares none."""
        return self.spec.since or self.connector_since

    @property
    def connector(self) -> str:
        """The connector that an operation or trigger belongs to: `http` for `http.request`."""
        declared = self.spec.connector if isinstance(self.spec, Spec) else ""
        return self.imported_for or declared or self.type.partition(".")[0]

    def make(self, *given: Any) -> Any:
        """Create an instance, passing the arguments to the class's constructor.

        Raises `InvalidConfig` if the configuration is invalid or a required member is missing.
        """
        instance = self.build(*given)
        missing = [name for name in _REQUIRED_MEMBERS[self.kind] if not hasattr(instance, name)]
        if missing:
            detail = f"class {type(instance).__qualname__} is missing {', '.join(missing)}"
            raise InvalidConfig(
                f"{self.type} does not implement the {self.kind} interface: {detail}"
            )
        return instance


def step[Class: type[Any]](type_: str, spec: Spec) -> Callable[[Class], Class]:
    """Declare a class as a step: a `Step`, a `ListStep` or a block that the engine controls."""
    return _make_decorator("step", type_, spec)


def connector[Class: type[Any]](type_: str, spec: ConnectorSpec) -> Callable[[Class], Class]:
    """Declare a class as a `Connector`. Its operations are named `<type>.<operation>`."""
    return _make_decorator("connector", type_, spec)


def operation[Class: type[Any]](type_: str, spec: Spec) -> Callable[[Class], Class]:
    """Declare a class as an `Operation`, with a type such as `http.request`."""
    return _make_decorator("operation", type_, spec)


def trigger[Class: type[Any]](type_: str, spec: Spec) -> Callable[[Class], Class]:
    """Declare a class as a `Trigger`."""
    return _make_decorator("trigger", type_, spec)


def api_protocol[Class: type[Any]](name: str) -> Callable[[Class], Class]:
    """Declare a class as the `ApiProtocol` of connector files with `protocol: <name>`."""

    def mark(cls: Class) -> Class:
        setattr(cls, _PROTOCOL_MARK, name)
        return cls

    return mark


def profile_protocol[Class: type[Any]](connector_type: str) -> Callable[[Class], Class]:
    """Declare a class as the `ProfileProtocol` of the profiles that use a connector."""

    def mark(cls: Class) -> Class:
        setattr(cls, _PROFILE_MARK, connector_type)
        return cls

    return mark


def spec_of(cls: type[Any]) -> Spec:
    """Return the spec with which a step, operation or trigger class was declared."""
    spec: Spec = cls.__dict__[_MARK][0].spec
    return spec


def _make_decorator[Class: type[Any]](
    kind: Kind, type_: str, spec: Spec | ConnectorSpec
) -> Callable[[Class], Class]:
    def mark(cls: Class) -> Class:
        setattr(cls, _MARK, (*cls.__dict__.get(_MARK, ()), Component(kind, type_, spec, cls)))
        return cls

    return mark


@dataclass(slots=True)
class Registry:
    """The available components by kind and type. It is filled once and then only read."""

    steps: Table[Component] = field(default_factory=dict)
    """Steps and operations: every valid `type:` in a list of steps."""
    connectors: Table[Component] = field(default_factory=dict)
    triggers: Table[Component] = field(default_factory=dict)
    expressions: Engine = field(default_factory=lambda: create_engine("process", Limits()))
    """The expression engine that compiles the expressions in all component configurations."""
    extension_modules: set[str] = field(default_factory=set)
    """The modules that the entry points of the installed extensions name."""
    protocols: Table[ApiProtocol] = field(default_factory=dict)
    """The protocols of imported connectors, by name."""
    profile_protocols: Table[ProfileProtocol] = field(default_factory=dict)
    """The protocols of profiles, by connector."""
    profiles: Mapping[str, Profile] = field(default_factory=dict)
    """The profiles of one repository, by the name of their connector."""

    def add(self, cls: type[Any]) -> None:
        """Register a decorated class.

        Raises `InvalidConfig` if the class is not decorated or another class already has its type.
        """
        declared: tuple[Component, ...] = cls.__dict__.get(_MARK, ())
        if not declared:
            raise InvalidConfig(
                f"{cls.__qualname__} is not declared as a component; decorate it with @step, "
                "@connector, @operation or @trigger"
            )
        for component in declared:
            table = self._table_for(component.kind)
            existing = table.get(component.type)
            if existing is not None and existing.build is not cls and not _is_replaceable(existing):
                raise InvalidConfig(
                    f"two components have the type {component.type}; rename or "
                    "uninstall one of them",
                    type=component.type,
                )
            if existing is not None and existing.build is not cls and component.kind == "connector":
                self._remove_built_in_users(component.type)
            table[component.type] = component
            self._inherit_release(component)

    def _inherit_release(self, added: Component) -> None:
        """Pass a connector's release to its members, whichever of them is registered first."""
        connector = self.connectors.get(added.connector)
        if connector is None:
            return
        tables = (self.steps, self.connectors, self.triggers)
        for one in chain(*map(loaded_values, tables)) if added is connector else [added]:
            if one.connector == connector.type:
                inherited = replace(one, connector_since=connector.spec.since)
                self._table_for(one.kind)[one.type] = inherited

    def _remove_built_in_users(self, connector_type: str) -> None:
        """Remove the built-in operations and triggers of a connector that is being replaced."""
        for table in (self.steps, self.triggers):
            for type_ in list(table):
                if type_.partition(".")[0] == connector_type and _is_replaceable(table[type_]):
                    del table[type_]

    def add_module(self, module: ModuleType) -> None:
        """Register every decorated class that `module` defines. Imported classes are ignored."""
        for value in vars(module).values():
            own = isinstance(value, type) and value.__module__ == module.__name__
            if own and _MARK in value.__dict__:
                self.add(value)
            if own and _PROTOCOL_MARK in value.__dict__:
                self.protocols[value.__dict__[_PROTOCOL_MARK]] = value()
            if own and _PROFILE_MARK in value.__dict__:
                self.profile_protocols[value.__dict__[_PROFILE_MARK]] = value()

    def step(self, type_: str) -> Component:
        """Return the step or operation of this type. Raises `UnknownComponent`."""
        return _look_up(self.steps, type_, "step")

    def connector(self, type_: str) -> Component:
        """Return the connector of this type. Raises `UnknownComponent`."""
        return _look_up(self.connectors, type_, "connector")

    def trigger(self, type_: str) -> Component:
        """Return the trigger of this type. Raises `UnknownComponent`."""
        return _look_up(self.triggers, type_, "trigger")

    def components(self) -> Iterable[Component]:
        """Yield all steps and operations, then connectors, then triggers, each sorted by type."""
        for table in (self.steps, self.connectors, self.triggers):
            yield from (table[type_] for type_ in sorted(table))

    def _table_for(self, kind: Kind) -> Table[Component]:
        if kind == "connector":
            return self.connectors
        return self.triggers if kind == "trigger" else self.steps


def _is_replaceable(component: Component) -> bool:
    is_listed = component.type in _REPLACEABLE or component.connector in _REPLACEABLE_CONNECTORS
    is_new = bool(component.connector_since)
    return (is_listed or is_new) and component.build.__module__.startswith(BUILT_IN)


def _look_up(table: Mapping[str, Component], type_: str, kind: str) -> Component:
    try:
        return table[type_]
    except KeyError:
        raise UnknownComponent(f"unknown {kind} type {type_}", type=type_) from None


def discover(
    packages: tuple[str, ...] = BUILT_IN,
    *,
    extensions: bool = True,
    expressions: Engine | None = None,
) -> Registry:
    """Return a registry of the components in `packages` and, by default, in extensions.

    The package `molecule.triggers` stands for all built-in triggers, including those of connectors.
    """
    registry = Registry() if expressions is None else Registry(expressions=expressions)
    scanned = built_in_components() if packages == BUILT_IN else _scan(packages)
    registry.steps.update(scanned.steps)
    registry.connectors.update(scanned.connectors)
    if "molecule.triggers" in packages:
        registry.triggers.update(built_in_components().triggers)
    registry.triggers.update(scanned.triggers)
    registry.protocols.update(scanned.protocols)
    registry.profile_protocols.update(scanned.profile_protocols)
    if extensions:
        _add_extensions(registry)
    return registry


def discover_lazily(*, extensions: bool = True, expressions: Engine | None = None) -> Registry:
    """Return what `discover` returns, but import each built-in component on its first use."""
    registry = Registry(
        LazyTable.of(built_in_index.STEPS, partial(_import_component, ("step", "operation"))),
        LazyTable.of(built_in_index.CONNECTORS, partial(_import_component, ("connector",))),
        LazyTable.of(built_in_index.TRIGGERS, partial(_import_component, ("trigger",))),
        expressions or create_engine("process", Limits()),
        protocols=LazyTable.of(built_in_index.PROTOCOLS, _import_protocol),
        profile_protocols=LazyTable.of(built_in_index.PROFILE_PROTOCOLS, _import_protocol),
    )
    if extensions:
        _add_extensions(registry)
    return registry


def built_in_connector(type_: str) -> Component | None:
    """Return the built-in connector of this type, even if an extension has replaced it."""
    location = built_in_index.CONNECTORS.get(type_)
    return _import_component(("connector",), type_, location) if location else None


@cache
def _import_component(kinds: tuple[Kind, ...], type_: str, location: str) -> Component:
    declared: tuple[Component, ...] = pkgutil.resolve_name(location).__dict__[_MARK]
    component = next(one for one in declared if one.kind in kinds and one.type == type_)
    owner = component if component.kind == "connector" else built_in_connector(component.connector)
    return replace(component, connector_since=owner.spec.since) if owner else component


def _import_protocol(_name: str, location: str) -> Any:
    return pkgutil.resolve_name(location)()


def _add_extensions(registry: Registry) -> None:
    for point in entry_points(group=ENTRY_POINT_GROUP):
        loaded = _load_extension(point)
        registry.extension_modules.add(point.module)
        registry.add_module(loaded) if isinstance(loaded, ModuleType) else registry.add(loaded)


@cache
def built_in_components() -> Registry:
    """Return the shared registry of the built-in components, which callers must not change.

    The fork server calls this. A scan in each worker would update reference counts in hundreds of
    modules, and so copy the memory pages that the worker otherwise shares.
    """
    return _scan(BUILT_IN)


def _scan(packages: tuple[str, ...]) -> Registry:
    registry = Registry()
    for module in modules(packages):
        registry.add_module(module)
    return registry


def modules(packages: tuple[str, ...] = BUILT_IN) -> Iterator[ModuleType]:
    """Import and yield every module of these packages and their sub-packages.

    In a sub-package, a module whose name starts with an underscore is skipped. Such a module may
    import an optional library at its top.
    """
    for package in packages:
        names = _names_built_in(package) if package in BUILT_IN else _names(package)
        yield from map(importlib.import_module, names)


def _names(package: str) -> tuple[str, ...]:
    return tuple(_walk(package, skip_private=False))


def _walk(package: str, *, skip_private: bool) -> Iterator[str]:
    for module in pkgutil.iter_modules(importlib.import_module(package).__path__):
        if skip_private and module.name.startswith("_"):
            continue
        name = f"{package}.{module.name}"
        yield name
        if module.ispkg:
            yield from _walk(name, skip_private=True)


_names_built_in: Final = cache(_names)
"""Lists the modules of a built-in package. The result is cached, because a process forked after an
upgrade would otherwise list the new version's modules.
"""


def _load_extension(point: EntryPoint) -> Any:
    try:
        return point.load()
    except Exception as error:
        problem = f"cannot load the extension {point.name} ({point.value})"
        hint = "fix or uninstall the extension"
        raise InvalidConfig(f"{problem}: {type(error).__name__}: {error}; {hint}") from error
