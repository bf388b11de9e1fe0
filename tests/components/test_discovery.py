"""A new component costs one source file: nothing else is touched or listed by hand."""

import importlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from molecule.component.registry import connector, discover, discover_lazily
from molecule.component.spec import ConnectorSpec
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.settings.optional_extras import EXTRAS
from tests.components.builders import a_context, a_document, a_step
from tests.components.guide import shown_files

ONE_FILE = shown_files()["molecule_memcached/shout.py"]


@pytest.fixture
def package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """An importable, empty package of components."""
    folder = tmp_path / "throwaway_components"
    folder.mkdir()
    (folder / "__init__.py").write_text("")
    monkeypatch.syspath_prepend(tmp_path)
    importlib.invalidate_caches()
    yield folder
    for name in [name for name in sys.modules if name.startswith("throwaway_components")]:
        del sys.modules[name]


def test_a_file_in_a_scanned_package_is_all_that_a_step_needs(package: Path) -> None:
    with pytest.raises(UnknownComponent):
        discover(("throwaway_components",), extensions=False).step("shout")
    (package / "shout.py").write_text(ONE_FILE)
    importlib.invalidate_caches()
    registry = discover(("molecule.triggers", "throwaway_components"), extensions=False)
    step = a_step("{type: shout, what: name}", registry)
    emitted = step.component.process(a_document({"name": "hello"}), a_context())
    assert emitted.document.value == "HELLO"


def test_the_spec_of_a_discovered_component_is_validated(package: Path) -> None:
    (package / "shout.py").write_text(ONE_FILE)
    importlib.invalidate_caches()
    registry = discover(("molecule.triggers", "throwaway_components"), extensions=False)
    with pytest.raises(AssertionError, match=r"unknown field waht .*did you mean what"):
        a_step("{type: shout, waht: name}", registry)


def test_two_components_of_one_name_are_refused(package: Path) -> None:
    (package / "shout.py").write_text(ONE_FILE)
    (package / "louder.py").write_text(ONE_FILE)
    importlib.invalidate_caches()
    with pytest.raises(InvalidConfig, match="two components have the type shout"):
        discover(("throwaway_components",), extensions=False)


def test_discovery_recurses_and_skips_underscore_modules_of_sub_packages(package: Path) -> None:
    nested = package / "outer" / "inner"
    nested.mkdir(parents=True)
    for folder in (nested.parent, nested):
        (folder / "__init__.py").write_text("")
        (folder / "_driver.py").write_text("import a_library_that_is_not_installed\n")
    (nested / "shout.py").write_text(ONE_FILE)
    importlib.invalidate_caches()
    registry = discover(("throwaway_components",), extensions=False)
    assert [component.build.__module__ for component in registry.components()] == [
        "throwaway_components.outer.inner.shout"
    ]


def test_discovery_and_the_sdk_import_no_optional_library_and_no_test_runner() -> None:
    script = (
        "import sys, molecule.sdk.testing as kit; kit.installed_components(); print(*sys.modules)"
    )
    loaded = set(subprocess.check_output((sys.executable, "-c", script), text=True).split())
    assert "molecule.connectors.sql.dialects.sqlserver.dialect" in loaded
    optional = {module for extra in EXTRAS.values() for module in extra.modules}
    assert loaded & {*optional, "pamqp", "paho", "pymysql", "pytest"} == set()


def test_the_index_gives_the_same_components_as_a_scan() -> None:
    scanned, indexed = discover(), discover_lazily()

    assert list(indexed.components()) == list(scanned.components()), "run ./dev docs"
    for table in ("protocols", "profile_protocols"):
        found = [
            {name: type(one) for name, one in getattr(registry, table).items()}
            for registry in (scanned, indexed)
        ]
        assert found[0] == found[1], "run ./dev docs"


def test_an_extension_replaces_or_conflicts_with_a_component_that_is_not_imported_yet() -> None:
    scanned, indexed = discover(), discover_lazily()
    spec = scanned.connector("smb").spec
    assert isinstance(spec, ConnectorSpec)
    replacement = connector("smb", spec)(type("Replacement", (), {}))
    for registry in (scanned, indexed):
        registry.add(replacement)
        with pytest.raises(InvalidConfig, match="two components have the type sql"):
            registry.add(connector("sql", spec)(type("Conflict", (), {})))

    assert "smb.read" not in indexed.steps
    assert list(indexed.components()) == list(scanned.components())
