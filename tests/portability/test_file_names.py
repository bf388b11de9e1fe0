"""Names that Windows or macOS would store as another file are refused, also in this checkout."""

import subprocess

import pytest

from molecule.cli.client import file_names
from tests.portability.laptop import ROOT


@pytest.mark.parametrize(
    ("names", "refused_on"),
    [
        (["processes/console.yaml", "tables/nul-values.csv"], set()),
        (["processes/aux.yaml"], {"win32"}),
        (["schemas/urn:order.json"], {"win32"}),
        (["schemas/..\\..\\order.json"], {"win32"}),
        (["schemas/v1./order.json"], {"win32"}),
        (["schemas/Order.json", "schemas/order.json"], {"win32", "darwin"}),
    ],
)
def test_a_name_is_refused_only_where_it_cannot_be_stored(names, refused_on):
    platforms = ("linux", "darwin", "win32")
    assert {each for each in platforms if file_names.problem(names, each)} == refused_on


def test_windows_can_check_out_this_repository():
    command = ["git", "-c", f"safe.directory={ROOT}", "ls-files", "-z"]
    names = subprocess.check_output(command, cwd=ROOT).decode().split("\0")
    assert "pyproject.toml" in names
    assert file_names.problem(names, "win32") == ""
