"""A deployment accepts one language version, and refuses what was removed with its upgrade step."""

import pytest

from molecule import __version__
from molecule.component.registry import discover
from molecule.definition import package
from molecule.design import catalog

REGISTRY = discover()
WRITE = "{id: keep, type: sql.insert, connection: erp, table: t}"


def read(**processes):
    files = {
        f"processes/{name}.yaml": f"process: {name}\n{text}".encode()
        for name, text in processes.items()
    }
    files["connections/erp.yaml"] = b"connection: erp\nconnector: sql\n"
    return package.read(files, REGISTRY)


def test_version_1_is_refused_with_the_upgrade_step():
    (finding,) = read(p=f"molecule: 1\nsteps: [{WRITE}]").findings
    assert (finding.line, finding.what) == (2, "language version 1 was removed")
    assert "`molecule process upgrade`" in finding.hint


def test_a_removed_setting_is_refused_with_its_upgrade_step():
    step = WRITE.replace("}", ", time_offsets: drop}")
    (finding,) = read(p=f"molecule: 2\nsteps: [{step}]").findings
    assert finding.what == "time_offsets was removed"
    assert finding.hint.startswith("delete the line, and pass a time without its offset")


def test_a_later_version_asks_for_a_later_release():
    (finding,) = read(p=f"molecule: 3\nsteps: [{WRITE}]").findings
    assert f"version 3 needs a release of Molecule later than {__version__}" in finding.what


@pytest.mark.parametrize("version", ["0", "true", "two", "1.5", "[2]", ""])
def test_anything_else_is_refused(version):
    (finding,) = read(p=f"molecule: {version}\nsteps: [{WRITE}]").findings
    assert (finding.where, finding.hint) == ("molecule", "set `molecule: 2`")


def test_a_quoted_version_is_refused_for_its_quotes():
    (finding,) = read(p=f"molecule: '1'\nsteps: [{WRITE}]").findings
    assert finding.hint == "remove the quotes"


def test_main_fields_are_optional_fields():
    for component in REGISTRY.components():
        entry = catalog.describe(component, REGISTRY)
        for name in entry["main_fields"] or ():
            assert name not in entry["fields"]["required"], (component.type, name)
