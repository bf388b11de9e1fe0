"""Checks the import graph against the layer tables in tests/tidy/layers.md.

That page is the only definition of the layers, so it cannot drift from the code.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field

from tests.tidy.source import Source, imports

PAGE = "tests/tidy/layers.md"
TEST_KIT = "sdk.testing"
"""The only sub-package that has a layer of its own."""
MIGRATIONS = "migrations"
"""The only package without a layer. test_migrations.py gives each module that of its importers."""
HYBRID = "hybrid"
NODE_ASSEMBLY = re.compile(r"molecule\.node\.(services|wiring|recovery_mode|\w*runtime)\b")
"""The modules of `node` that are above `hybrid`."""


@dataclass(frozen=True)
class Place:
    """The position of a top-level package in the order, and the imports that it must not make."""

    package: str
    layer: int
    rank: int
    """The number of `<` signs before the package in its layer."""
    never: frozenset[str]


@dataclass(frozen=True)
class Rules:
    """The layers, the order of sub-packages, and who may import each library."""

    places: dict[str, Place]
    libraries: dict[str, tuple[str, ...]] = field(default_factory=dict)
    sub_packages: dict[str, tuple[str, ...]] = field(default_factory=dict)
    peers: frozenset[tuple[str, str, str]] = frozenset()
    """Each package with two of its sub-packages that may import each other."""

    def place(self, module: str) -> Place | None:
        """Return the place of a module's top-level package, or that of programs."""
        parts = module.removeprefix("molecule.").split(".")
        if ".".join(parts[:2]) == TEST_KIT:
            return self.places.get(TEST_KIT)
        return self.places.get("__main__" if "__main__" in parts else parts[0])

    def sdk_only_connector(self, module: str) -> str:
        """Return the connector that a module belongs to, or "" if it has none or is exempt."""
        package, name = _sub_package(module.split("."))
        is_exempt = name in self.sub_packages.get("connectors", ())
        return name if package == "connectors" and not is_exempt else ""


def read(page: str) -> Rules:
    """Parse the tables. Raise ValueError if one is missing or ambiguous."""
    places = {}
    for number, _, packages, never in _table(page, "layer", 4):
        for rank, group in enumerate(packages.split("<")):
            for package in _names(group):
                if package in places or ("." in package and package != TEST_KIT):
                    raise ValueError(f"{PAGE} must place a whole package once, unlike {package}")
                places[package] = Place(package, int(number), rank, frozenset(_names(never)))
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
    return Rules(places, libraries, sub_packages, peers)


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
        place = rules.place(source.module)
        if place is None:
            if source.module.split(".")[1:2] not in ([], [MIGRATIONS]):
                found.append(f"{source.path}: not in any layer of {PAGE}")
            continue
        if connector := rules.sdk_only_connector(source.module):
            found += [
                f"{source.path}:{item.line}: {item.name}: a connector may import only molecule.sdk"
                for item in imports(source)
                if not _is_open_to_connector(rules, connector, item.name)
            ]
            continue
        package, folder = _sub_package(source.path.split("/")[:-1])
        if folder and package != HYBRID and folder not in rules.sub_packages.get(package, ()):
            found.append(f"{source.path}: {package}.{folder} is not a sub-package in {PAGE}")
            continue
        for item in imports(source):
            reason = _import_violation(rules, place, source.module, item.name)
            reason = reason or _order_violation(rules, package, folder, item.name)
            if reason:
                found.append(f"{source.path}:{item.line}: {item.name}: {reason}")
    return found


def _is_open_to_connector(rules: Rules, connector: str, imported: str) -> bool:
    if imported.partition(".")[0] != "molecule" or rules.sdk_only_connector(imported) == connector:
        return True
    return rules.place(imported) == rules.places["sdk"]


def _sub_package(parts: list[str]) -> tuple[str, str]:
    """Return the package and sub-package of a path in `molecule`, or empty strings."""
    root, package, folder, *_ = (*parts, "", "")
    return (package, folder) if root == "molecule" else ("", "")


def _order_violation(rules: Rules, package: str, folder: str, imported: str) -> str | None:
    other_package, other_folder = _sub_package(imported.split("."))
    if package == HYBRID or (package, folder, other_folder) in rules.peers:
        return None
    order = rules.sub_packages.get(package, ())
    if folder and other_package == package and other_folder in order[order.index(folder) + 1 :]:
        return f"{package}.{folder} is below {package}.{other_folder}"
    return None


def _import_violation(rules: Rules, place: Place, module: str, imported: str) -> str | None:
    if not imported.startswith("molecule"):
        return _library_violation(rules, module, imported)
    other = rules.place(imported)
    if other is not None and other.package == "__main__":
        return "a program must not be imported"
    if connector := rules.sdk_only_connector(imported):
        return f"the {connector} connector is found by the registry, and must not be imported"
    if other is None or other == place:
        return None
    if other.package in place.never:
        return f"{place.package} must not import {other.package}"
    if other.package == HYBRID and NODE_ASSEMBLY.match(module):
        return None
    if place.package == HYBRID and NODE_ASSEMBLY.match(imported):
        return f"the modules that assemble a node are above {HYBRID}"
    if (other.layer, other.rank) >= (place.layer, place.rank):
        return f"{other.package} is not below {place.package}"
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
