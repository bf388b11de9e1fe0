"""Everything that the last release offered is still there, except for the listed removals."""

import fnmatch
import importlib
import json
import re
import shutil
from pathlib import Path

import pytest
from cyclopts import App

from molecule import sdk
from tests.upgrade import fixtures, releases, surface
from tests.upgrade.scripts import extract_surface
from tools import sdk_reference

(RELEASE,) = fixtures.releases_with(fixtures.SURFACE)
REMOVED = releases.DIRECTORY / "removed.txt"


def released() -> surface.Surface:
    recorded: surface.Surface = json.loads(fixtures.read_text(RELEASE, fixtures.SURFACE))
    return recorded


@pytest.mark.cluster
def test_only_the_listed_removals_have_disappeared(tmp_path: Path) -> None:
    offered = released()
    assert all(offered.values()), "a category of the recorded surface is empty"
    current = surface.extract(releases.ROOT, tmp_path, include_imports=True)
    lost = set(surface.missing(offered, current))
    patterns = [line for line in REMOVED.read_text().splitlines() if line and line[0] != "#"]
    listed = {pattern: fnmatch.filter(lost, pattern) for pattern in patterns}
    unlisted = sorted(lost.difference(*listed.values()))
    assert not unlisted, "restore these:\n" + "\n".join(unlisted)
    assert [pattern for pattern in patterns if not listed[pattern]] == [], "these still exist"


def test_every_documented_module_will_be_recorded() -> None:
    documented = {module.__name__ for module in sdk_reference.public_modules()}
    assert documented - set(extract_surface.PUBLIC_MODULES) == set()


def test_no_released_name_is_experimental() -> None:
    modules = [importlib.import_module(name) for name in extract_surface.PUBLIC_MODULES]
    experimental = {
        f"{module.__name__}:{name}"
        for module in modules
        for name in extract_surface.experimental_names(module, modules)
    }
    promised = set(released()["Python"])
    assert experimental & promised == set(), "remove these names from EXPERIMENTAL"


def test_a_release_does_not_record_experimental_names(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sdk, "EXPERIMENTAL", ("Field",), raising=False)
    recorded = dict(extract_surface.python_api(include_imports=False))
    assert "molecule.sdk:Spec" in recorded
    assert not [item for item in recorded if re.match(r".*:(Field(\.|$)|EXPERIMENTAL)", item)]


@pytest.mark.slow
def test_every_module_that_the_release_documented_is_recorded() -> None:
    reference = releases.shared_source(RELEASE) / "docs/reference"
    pages = (reference / "sdk.md", *reference.glob("sdk/*.md"))
    page = "\n".join(path.read_text(encoding="utf-8") for path in pages)
    _, *parts = re.split(r"^#+ `(molecule[\w.]*)`$", page, flags=re.MULTILINE)
    # A module whose names are all experimental has nothing to record.
    documented = {
        module
        for module, text in zip(parts[::2], parts[1::2], strict=True)
        if re.search(r"^### .*\n\n(?!\*\*\[Experimental)", text, re.MULTILINE)
    }
    recorded = {item.partition(":")[0] for item in released()["Python"]}
    assert documented == {name for name in recorded if name.startswith("molecule.sdk")}


REMOVALS = (
    # file, old text, new text, expected report
    (
        "molecule/model/operations/administration/nodes.py",
        "/drain-plan",
        "/plan",
        "route: GET /api/v1/nodes/{node}/drain-plan",
    ),
    (
        "molecule/api/schemas/responses.py",
        "    repeated_key: bool\n",
        "",
        "API schema: Submitted: repeated_key",
    ),
    (
        "molecule/api/http/problem_details.py",
        '"body_too_slow"',
        '"slow"',
        "API error code: body_too_slow",
    ),
    (
        "molecule/model/runtime/failures/failure_codes.py",
        '"result_purged"',
        '"gone"',
        "execution error code: result_purged",
    ),
    ("molecule/cli/main.py", '"top",', '"watch",', "command: molecule top"),
    (
        "molecule/cli/client/options.py",
        '"--output", "-o"',
        '"--output"',
        "command: molecule why: -o",
    ),
    (
        "molecule/model/settings/limits.py",
        "    call_depth_max:",
        "    depth_max:",
        "setting: limits.call_depth_max",
    ),
    (
        "molecule/cli/client/internal_errors.py",
        '"MOLECULE_DEBUG"',
        '"DEBUG"',
        "environment variable: MOLECULE_DEBUG",
    ),
    (
        "molecule/api/middleware/metrics.py",
        '("door", "method"',
        '("api", "method"',
        "metric: molecule_http_requests_total: label door",
    ),
    ("helm/molecule/files/rules.yaml", "alert: NoLeader", "alert: Leaderless", "alert: NoLeader"),
    (
        "molecule/definition/process/options.py",
        '    "crash_budget",\n',
        "",
        "file schema: processes: options.crash_budget",
    ),
    (
        "molecule/definition/process/gate_settings.py",
        '("burst",)',
        "()",
        "sample file: connections/service.yaml: rate.burst",
    ),
    ("molecule/steps/control/repeat.py", '"cap": ', '"limit": ', "component: step repeat: cap"),
    ("helm/molecule/values.schema.json", '"tlsSecret"', '"tls"', "Helm value: ingress: tlsSecret"),
    ("pyproject.toml", "molctl = ", "other = ", "entry point: script molctl"),
    (
        "molecule/component/config.py",
        "def has_path(self, name:",
        "def has_path(self, path:",
        "Python: molecule.component.config:Config.has_path: name=",
    ),
    (
        "molecule/model/document.py",
        "def with_value(",
        "def replace(",
        "Python: molecule.model.document:Document: .with_value",
    ),
)


@pytest.mark.slow
@pytest.mark.cluster
def test_removals_from_the_source_are_reported_by_name(tmp_path: Path) -> None:
    """Edits a release's source, which unlike the current source cannot change under this test."""
    source = releases.unpacked(RELEASE, tmp_path)
    for path, old, new, _ in REMOVALS:
        text = (source / path).read_text()
        assert old in text, path
        (source / path).write_text(text.replace(old, new))

    edited = surface.extract(source, tmp_path, include_imports=True)

    lost = surface.missing(released(), edited)
    assert {report for *_, report in REMOVALS} - set(lost) == set()


def test_additions_pass_and_removals_fail() -> None:
    old = {"command": {"molecule up": ["--nodes"]}}
    new: surface.Surface = {
        "command": {"molecule up": ["--nodes", "--zone"], "molecule top": []},
        "alert": {"A": []},
    }
    assert surface.missing(old, new) == []
    assert surface.missing(new, old) == [
        "command: molecule up: --zone",
        "command: molecule top",
        "alert: A",
    ]


def test_hidden_commands_and_aliases_count_as_present() -> None:
    app = App(name="tool")
    app.command(lambda: None, name="old", show=False)
    app.command(lambda: None, name="new", alias="former")
    found = extract_surface.collect(extract_surface.commands(app, "tool"))
    assert set(found) == {"tool", "tool old", "tool new", "tool former"}


def test_descriptions_are_not_part_of_the_surface() -> None:
    schema = {"title": "A", "properties": {"mode": {"description": "Text.", "enum": ["on"]}}}
    assert list(extract_surface.schema_details(schema)) == ["mode", "mode = on"]


def test_a_sample_field_that_the_parser_rejects_is_left_out(tmp_path: Path) -> None:
    sample = shutil.copytree(surface.SAMPLE, tmp_path / "sample")
    connection = sample / "connections/service.yaml"
    connection.write_text(connection.read_text().replace("burst:", "no_such_field:"))
    fields = dict(extract_surface.sample_fields(sample))["connections/service.yaml"]
    assert "rate.limit" in fields
    assert "rate.no_such_field" not in fields
