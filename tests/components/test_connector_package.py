"""The package of `molecule connector new` passes its tests, and they find mistakes in it."""

import os
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from hatchling.builders.wheel import WheelBuilder

from molecule.cli.authoring.connectors.new import new
from molecule.cli.client.failures import Failure
from tests.tidy.source import ROOT, tracked

BROKEN_OPERATIONS = '''

def declare(name, summary="Write."):
    example = sdk.Example(f"{{type: help-desk.{name}, connection: other}}")
    return sdk.operation(f"help-desk.{name}", http.Write.spec(summary, example=example))


@declare("unfenced", "No full stop")
class Unfenced(http.Write):
    """Never calls before_send."""

    def prepare(self, document, context):
        return sdk.Request("it", None)

    async def perform(self, client, request, call):
        return sdk.Reply()


@declare("crash")
class Crash(Unfenced):
    """Fails after sending."""

    async def perform(self, client, request, call):
        call.before_send()
        return 1 / 0
'''


@pytest.fixture
def package(tmp_path, monkeypatch) -> Path:
    monkeypatch.chdir(tmp_path)
    new("help-desk")
    return tmp_path / "molecule-help-desk"


def run_installed(package: Path, *command: str) -> subprocess.CompletedProcess[str]:
    """Run a module with the package's wheel on the path."""
    site = package.parent / "site"
    (wheel,) = WheelBuilder(str(package)).build(directory=str(site), versions=["standard"])
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(site)
    return subprocess.run(
        (sys.executable, "-P", "-m", *command),
        cwd=package,
        env={**os.environ, "PYTHONPATH": os.pathsep.join((str(site), str(ROOT)))},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )


def edit(path: Path, old: str, replacement: str) -> None:
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, replacement))


@pytest.mark.slow
def test_the_new_package_passes_its_tests_and_has_a_valid_example(package) -> None:
    tests = run_installed(package, "pytest", "-v")
    assert tests.returncode == 0, tests.stdout
    assert "test_in_a_real_worker PASSED" in tests.stdout
    lint = run_installed(package, "molecule", "process", "lint", "example")
    assert lint.returncode == 0, lint.stdout


@pytest.mark.slow
def test_one_run_in_a_worker_reports_every_mistake(package) -> None:
    connector, watch = (package / f"molecule_help_desk/{one}.py" for one in ("connector", "watch"))
    connector.write_text(connector.read_text() + BROKEN_OPERATIONS)
    edit(connector, '"/me"', '"/absent"')
    edit(watch, "(await context.group(bookmark)).through", "0")
    edit(watch, 'str(item["id"])', "str(context.now_ms())")
    report = run_installed(package, "pytest", "-k", "real_worker", "--tb=short").stdout
    for expected in (
        "5 problems:",
        "help-desk.unfenced: the summary must end with a full stop",
        "help-desk.unfenced: `perform` never calls `call.before_send()`",
        "help-desk.crash: the example's execution is",
        "division by zero",
        "help-desk.watch: after a restart, the trigger ran [{'id': 1, 'name': 'Lamp'}] again",
        "help-desk: the connection test failed",
    ):
        assert expected in report, report


def run_module(folder: Path, *command: str) -> tuple[int, str]:
    """Run a module of the checkout in `folder`, and return its exit code and output."""
    result = subprocess.run(
        (sys.executable, "-m", *command),
        cwd=folder,
        env={**os.environ, "PYTHONPATH": str(folder)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    return result.returncode, result.stdout


def remove_required_parts(code: Path, tests: Path, manual: Path) -> None:
    connector = code / "connector.py"
    for line in ('title="Create an item",', 'maturity="mock",'):
        edit(connector, line, "")
    edit(connector, '"globe"', '"no-such-icon"')
    edit(connector, 'test_path = "/me"', "uses_only_http = False")
    edit(connector, "import http\n", "import http\nfrom molecule.model import errors\n")
    connector.write_text(connector.read_text() + "\n\ndef load():\n    import redis\n")
    edit(tests / "test_connector.py", "def duplicate(", "def unused(")
    manual.unlink()


def assert_names_the_removed_parts(report: str, name: str) -> None:
    for expected in (
        f'operation {name}.create has no title; add title="..."',
        f"connector {name} has the unknown icon no-such-icon; set icon= in its spec to one of ",
        f'connector {name} has no valid maturity; add maturity="mock"',
        f"connector {name} declares no destinations; name the fields",
        f"trigger {name}.watch has no conformance test for duplicate;",
        ".md does not exist; create it",
        "connector.py:7 imports molecule.model.errors, which is outside the SDK",
        "imports redis, which no declared dependency provides; add it",
    ):
        assert expected in report, report


@pytest.mark.slow
def test_the_check_names_everything_that_a_package_lacks(package) -> None:
    check = ("tools.check_connectors", str(package))
    assert run_module(ROOT, *check) == (0, "connectors: clean\n")

    edit(package / "README.md", "`help-desk.watch`", "")
    edit(package / "pyproject.toml", 'help-desk-watch = "molecule_help_desk.watch"', "")
    assert "trigger help-desk.watch is never loaded; list" in run_module(ROOT, *check)[1]
    edit(package / "pyproject.toml", "help-desk = ", 'w = "molecule_help_desk.watch"\nc = ')
    assert "README.md does not mention `help-desk.watch`" in run_module(ROOT, *check)[1]

    remove_required_parts(package / "molecule_help_desk", package / "tests", package / "README.md")
    code, report = run_module(ROOT, *check)
    assert code == 1
    assert_names_the_removed_parts(report, "help-desk")


@pytest.mark.slow
def test_a_built_in_connector_needs_no_edit_and_the_check_names_what_it_lacks(tmp_path) -> None:
    for path in tracked():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / path, tmp_path / path)
    subprocess.run(("git", "init", "-q"), cwd=tmp_path, check=True)
    name, module = "the-longest-allowed-name", "the_longest_allowed_name"
    code, tests = f"molecule/connectors/{module}", f"tests/connectors/{module}"

    new(name, folder=tmp_path, built_in=True)

    for command in (
        ("ruff", "check", code, tests),
        ("ruff", "format", "--check", code, tests),
        ("tools.check_docs",),
        ("tools.check_connectors",),
        ("pytest", tests, "tests/tidy/test_connector_pages.py", "-k", f"{name} or {module}"),
    ):
        exit_code, report = run_module(tmp_path, *command)
        assert exit_code == 0, report
    assert f"({name}.md)" in (tmp_path / "docs/connectors/README.md").read_text()

    manual = tmp_path / f"docs/connectors/{name}.md"
    remove_required_parts(tmp_path / code, tmp_path / tests, manual)
    exit_code, report = run_module(tmp_path, "tools.check_connectors")
    assert exit_code == 1
    assert_names_the_removed_parts(report, name)


@pytest.mark.parametrize("name", ["class", "remote", "a" * 25])
def test_a_name_that_cannot_be_a_built_in_folder_is_refused(name, tmp_path) -> None:
    (tmp_path / "molecule/connectors/remote").mkdir(parents=True)
    (tmp_path / "dev").touch()
    with pytest.raises(Failure, match="cannot be the name of a new folder"):
        new(name, folder=tmp_path, built_in=True)


def test_a_built_in_connector_needs_a_checkout(tmp_path) -> None:
    with pytest.raises(Failure, match="is not a checkout of Molecule"):
        new("desk", folder=tmp_path, built_in=True)
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize(
    "name", ["", "Desk", "../a", "a.b", "1a", "a-", "a" * 41, "http", "table", "runtime", "null"]
)
def test_an_unusable_name_writes_nothing(name, tmp_path) -> None:
    with pytest.raises(Failure, match=r"not a valid connector name|is reserved"):
        new(name, folder=tmp_path)
    assert not list(tmp_path.iterdir())


def test_existing_files_are_kept(tmp_path) -> None:
    (tmp_path / "pyproject.toml").write_text("mine")
    with pytest.raises(Failure, match="nothing was written"):
        new("desk", folder=tmp_path)
    assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]
