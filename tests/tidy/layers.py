"""Checks the import graph against the layer tables in tests/tidy/layers.md.

That page is the only definition of the layers, so it cannot drift from the code.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.tidy.source import Source, imports

PAGE = "tests/tidy/layers.md"
WIRE_FROM_LAYER = 2


@dataclass(frozen=True)
class Layer:
    """A table row: its packages, the imports allowed between them, and forbidden imports."""

    number: int
    packages: tuple[str, ...]
    sideways: frozenset[tuple[str, str]] = frozenset()
    never: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Rules:
    """The layers, the order of sub-packages, and who may import each library."""

    layers: tuple[Layer, ...]
    libraries: dict[str, tuple[str, ...]] = field(default_factory=dict)
    sub_packages: dict[str, tuple[str, ...]] = field(default_factory=dict)
    peers: frozenset[tuple[str, str, str]] = frozenset()
    """Each package with two of its sub-packages that may import each other."""

    def place(self, module: str) -> tuple[Layer, str] | None:
        """Return a module's layer and the longest package name that matches it."""
        name = module.removeprefix("molecule.")
        fitting = [
            (layer, package)
            for layer in self.layers
            for package in layer.packages
            if name == package or name.startswith(f"{package}.")
        ]
        return max(fitting, key=lambda found: len(found[1]), default=None)


def read(page: str) -> Rules:
    """Parse the tables. Raise ValueError if one is missing or ambiguous."""
    layers = []
    for row in _table(page, "layer", 5):
        number, packages, sideways, never = row[0], row[2], row[3], row[4]
        layers.append(
            Layer(
                int(number),
                tuple(_names(packages)),
                frozenset(re.findall(r"`([\w.]+)` → `([\w.]+)`", sideways)),
                frozenset(_names(never)),
            )
        )
    numbers = [layer.number for layer in layers]
    if len(numbers) != len(set(numbers)):
        raise ValueError(f"{PAGE} lists a layer twice: {numbers}")
    libraries = {
        library: tuple(_names(row[1]))
        for row in _table(page, "library", 2)
        for library in _names(row[0])
    }
    sub_packages = {_names(row[0])[0]: tuple(_names(row[1])) for row in _table(page, "package", 2)}
    peers = frozenset(
        (_names(row[0])[0], *pair)
        for row in _table(page, "package", 2)
        for pair in re.findall(r"`(\w+)`\+`(\w+)`", row[1])
    )
    return Rules(tuple(layers), libraries, sub_packages, peers)


def _table(page: str, first_heading: str, columns: int) -> list[list[str]]:
    pattern = rf"^\| {first_heading} \|.*\n\|(?:-+\|){{{columns}}}\n((?:\|.*\n)+)"
    table = re.search(pattern, page, re.MULTILINE | re.IGNORECASE)
    if table is None:
        raise ValueError(f"{PAGE} has no table whose first column is {first_heading!r}")
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table[1].splitlines()]


def _names(cell: str) -> list[str]:
    return re.findall(r"`([\w.]+)`", cell)


def violations(rules: Rules, files: Iterable[Source]) -> list[str]:
    """Report forbidden imports and modules that belong to no layer."""
    found = []
    for source in files:
        location = rules.place(source.module)
        if location is None:
            if source.module != "molecule":
                found.append(f"{source.path}: not in any layer of {PAGE}")
            continue
        package, folder = _sub_package(source.path.split("/")[:-1])
        if folder and folder not in rules.sub_packages.get(package, ()):
            found.append(f"{source.path}: {package}.{folder} is not a sub-package in {PAGE}")
            continue
        for item in imports(source):
            reason = _import_violation(rules, location, source.module, item.candidates)
            reason = reason or _order_violation(rules, package, folder, item.name)
            if reason:
                found.append(f"{source.path}:{item.line}: {item.name}: {reason}")
    return found


def _sub_package(parts: list[str]) -> tuple[str, str]:
    """Return the package and sub-package of a path in `molecule`, or empty strings."""
    root, package, folder, *_ = (*parts, "", "")
    return (package, folder) if root == "molecule" else ("", "")


def _order_violation(rules: Rules, package: str, folder: str, imported: str) -> str | None:
    other_package, other_folder = _sub_package(imported.split("."))
    if (package, folder, other_folder) in rules.peers:
        return None
    order = rules.sub_packages.get(package, ())
    if folder and other_package == package and other_folder in order[order.index(folder) + 1 :]:
        return f"{package}.{folder} is below {package}.{other_folder}"
    return None


def _import_violation(
    rules: Rules, location: tuple[Layer, str], module: str, candidates: tuple[str, ...]
) -> str | None:
    layer, package = location
    imported = candidates[-1]
    if not imported.startswith("molecule"):
        return _library_violation(rules, module, imported)
    if package == "sdk_connectors":
        public = ["sdk", package]
        is_public = f"{_short(candidates[0])}.".startswith(tuple(f"{name}." for name in public))
        return None if is_public else f"{package} may import only molecule.sdk"
    if imported.startswith("molecule.wire") or candidates[0].startswith("molecule.wire"):
        low = layer.number < WIRE_FROM_LAYER or layer.number == 3
        return "this layer must not import molecule.wire" if low else None
    placed = [place for name in candidates if (place := rules.place(name))]
    if not placed:
        return None
    other, target = max(placed, key=lambda place: len(place[1]))
    short = module.removeprefix("molecule.")
    allowed = [(package, target), (short, target), *((short, _short(name)) for name in candidates)]
    if target == package or any(pair in layer.sideways for pair in allowed):
        return None
    if target in layer.never:
        return f"{package} must not import {target}"
    if other.number == layer.number:
        return f"{package} and {target} are both in layer {layer.number}"
    if other.number > layer.number:
        return f"layer {layer.number} imports layer {other.number}"
    return None


def _short(module: str) -> str:
    return module.removeprefix("molecule.")


def _library_violation(rules: Rules, module: str, imported: str) -> str | None:
    owners = rules.libraries.get(imported.split(".", maxsplit=1)[0])
    if owners is None:
        return None
    short = _short(module)
    if any(short == owner or short.startswith(f"{owner}.") for owner in owners):
        return None
    return f"only {', '.join(owners)} may import it"
