"""Declare components with decorators, and discover them by type name.

Built-in components are found by scanning packages. Extensions are found through the
`molecule.components` entry point group. The decorators only attach a declaration to a class, so
importing a module registers nothing; each program builds its own `Registry`.

A type name can be registered only once. One class can implement several components, such as the
same operation for two connectors.
"""

import importlib
import pkgutil
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from importlib.metadata import EntryPoint, entry_points
from types import ModuleType
from typing import Any, Final, Literal, TypeVar

from molecule.component.spec import ConnectorSpec, Spec
from molecule.config import Limits
from molecule.expression.engine import Engine
from molecule.expression.engines import make
from molecule.model.errors import InvalidConfig, UnknownComponent

BUILT_IN: Final = ("molecule.steps", "molecule.connectors", "molecule.triggers")
ENTRY_POINT_GROUP: Final = "molecule.components"
_PARTS: Final = {
    "step": (),
    "operation": ("effect", "default_output", "prepare", "perform"),
    "connector": ("open", "close", "test"),
    "trigger": ("run",),
}
"""The members required for each kind. They are documented in `contract.py` and `triggering.py`."""

Kind = Literal["step", "connector", "operation", "trigger"]
_MARK = "__molecule_component__"
_Class = TypeVar("_Class", bound=type[Any])


@dataclass(frozen=True, slots=True)
class Component:
    """A component class and its declaration. For a connector, `spec` is a `ConnectorSpec`."""

    kind: Kind
    type: str
    spec: Spec | ConnectorSpec
    build: Callable[..., Any]

    @property
    def connector(self) -> str:
        """The connector that an operation or trigger belongs to: `http` for `http.request`."""
        return self.type.partition(".")[0]

    def make(self, *given: Any) -> Any:
        """Create an instance, passing the arguments to the class's constructor.

        Raises `InvalidConfig` if the configuration is invalid or a required member is missing.
        """
        made = self.build(*given)
        missing = [name for name in _PARTS[self.kind] if not hasattr(made, name)]
        if missing:
            lacks = f"class {self.build.__qualname__} is missing {', '.join(missing)}"
            raise InvalidConfig(
                f"{self.type} does not implement the {self.kind} interface: {lacks}"
            )
        return made


def step(type_: str, spec: Spec) -> Callable[[_Class], _Class]:
    """Declare a class as a step: a `Step`, a `ListStep` or a block that the engine controls."""
    return _marking("step", type_, spec)


def connector(type_: str, spec: ConnectorSpec) -> Callable[[_Class], _Class]:
    """Declare a class as a `Connector`. Its operations are named `<type>.<operation>`."""
    return _marking("connector", type_, spec)


def operation(type_: str, spec: Spec) -> Callable[[_Class], _Class]:
    """Declare a class as an `Operation`, with a type such as `http.request`."""
    return _marking("operation", type_, spec)


def trigger(type_: str, spec: Spec) -> Callable[[_Class], _Class]:
    """Declare a class as a `Trigger`."""
    return _marking("trigger", type_, spec)


def _marking(kind: Kind, type_: str, spec: Spec | ConnectorSpec) -> Callable[[_Class], _Class]:
    def mark(cls: _Class) -> _Class:
        setattr(cls, _MARK, (*cls.__dict__.get(_MARK, ()), Component(kind, type_, spec, cls)))
        return cls

    return mark


@dataclass(slots=True)
class Registry:
    """The available components by kind and type. It is filled once and then only read."""

    steps: dict[str, Component] = field(default_factory=dict)
    """Steps and operations: every valid `type:` in a list of steps."""
    connectors: dict[str, Component] = field(default_factory=dict)
    triggers: dict[str, Component] = field(default_factory=dict)
    expressions: Engine = field(default_factory=lambda: make("jlens", Limits()))
    """The expression engine that compiles the expressions in all component configurations."""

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
        for found in declared:
            place = self._of(found.kind)
            known = place.get(found.type)
            if known is not None and known.build is not cls:
                raise InvalidConfig(
                    f"two components have the type {found.type}; rename or uninstall one of them",
                    type=found.type,
                )
            place[found.type] = found

    def add_module(self, module: ModuleType) -> None:
        """Register every decorated class that `module` defines. Imported classes are ignored."""
        for value in vars(module).values():
            own = isinstance(value, type) and value.__module__ == module.__name__
            if own and _MARK in value.__dict__:
                self.add(value)

    def step(self, type_: str) -> Component:
        """Return the step or operation of this type. Raises `UnknownComponent`."""
        return _found(self.steps, type_, "step")

    def connector(self, type_: str) -> Component:
        """Return the connector of this type. Raises `UnknownComponent`."""
        return _found(self.connectors, type_, "connector")

    def trigger(self, type_: str) -> Component:
        """Return the trigger of this type. Raises `UnknownComponent`."""
        return _found(self.triggers, type_, "trigger")

    def components(self) -> Iterable[Component]:
        """Yield all steps and operations, then connectors, then triggers, each sorted by type."""
        for place in (self.steps, self.connectors, self.triggers):
            yield from (place[type_] for type_ in sorted(place))

    def _of(self, kind: Kind) -> dict[str, Component]:
        if kind == "connector":
            return self.connectors
        return self.triggers if kind == "trigger" else self.steps


def _found(place: Mapping[str, Component], type_: str, what: str) -> Component:
    try:
        return place[type_]
    except KeyError:
        raise UnknownComponent(f"unknown {what} type {type_}", type=type_) from None


def discover(
    packages: tuple[str, ...] = BUILT_IN,
    *,
    extensions: bool = True,
    expressions: Engine | None = None,
) -> Registry:
    """Return a registry of the components in `packages` and, by default, in extensions."""
    registry = Registry() if expressions is None else Registry(expressions=expressions)
    for module in modules(packages):
        registry.add_module(module)
    if extensions:
        for point in entry_points(group=ENTRY_POINT_GROUP):
            loaded = _loaded(point)
            registry.add_module(loaded) if isinstance(loaded, ModuleType) else registry.add(loaded)
    return registry


def modules(packages: tuple[str, ...] = BUILT_IN) -> Iterator[ModuleType]:
    """Import and yield every module of these packages."""
    for package in packages:
        names = _names_built_in(package) if package in BUILT_IN else _names(package)
        yield from map(importlib.import_module, names)


def _names(package: str) -> tuple[str, ...]:
    path = importlib.import_module(package).__path__
    return tuple(found.name for found in pkgutil.iter_modules(path, f"{package}."))


_names_built_in: Final = cache(_names)
"""Cached, because a process forked after an on-disk upgrade would list another version's
modules.
"""


def _loaded(point: EntryPoint) -> Any:
    try:
        return point.load()
    except Exception as error:
        what = f"cannot load the extension {point.name} ({point.value})"
        hint = "fix or uninstall the extension"
        raise InvalidConfig(f"{what}: {type(error).__name__}: {error}; {hint}") from error
