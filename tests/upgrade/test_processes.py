"""Process files and packed versions from every release keep their meaning."""

import copy
import json
import re

import pytest

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.resources import new_fields
from molecule.definition.syntax import removed_settings
from molecule.migrations import process_files
from tests.fakes import accepted_repeats
from tests.upgrade import fixtures, releases, surface
from tests.upgrade.scripts import extract_surface, record_state

REGISTRY = discover(extensions=False)
CORRECTED_EFFECTS = {("0.4.0", "as2.send"): "once"}
"""The default effects that a release had wrong. Some AS2 servers store a resent message again."""


def recorded_repositories(release: str) -> list[dict]:
    """Return the repositories that a release recorded, with the corrected effects."""
    repositories = copy.deepcopy(fixtures.recording(release)["processes"])
    for repository in repositories:
        for version in repository["versions"].values():
            for step in version["effects"]:
                step[2] = CORRECTED_EFFECTS.get((release, step[1]), step[2])
    return repositories


@pytest.mark.parametrize("release", releases.listed())
def test_a_version_packed_by_a_release_opens_unchanged(release: str) -> None:
    repositories = recorded_repositories(release)
    assert repositories
    for repository in repositories:
        settings = bytes.fromhex(repository["settings"])
        assert repository["versions"]
        for version, recorded in repository["versions"].items():
            packed = bytes.fromhex(recorded["package"])
            opened = package.open_package(packed, settings, REGISTRY)
            assert (opened.definition.name, opened.version) == (recorded["process"], version)
            assert record_state.effects_of(packed, REGISTRY) == recorded["effects"]


# The recording of 0.1.0 has no source files.
@pytest.mark.parametrize("release", [name for name in releases.listed() if name != "0.1.0"])
def test_the_files_of_a_release_pack_to_the_same_versions_unless_they_need_an_upgrade(release):
    """Applying an unchanged repository after an upgrade must not create new versions."""
    repositories = recorded_repositories(release)
    assert repositories
    for repository in repositories:
        files = upgraded(repository["files"])
        packed = record_state.pack(files)
        if files == repository["files"]:
            assert packed == repository
        else:
            effects = [
                {one["process"]: one["effects"] for one in each["versions"].values()}
                for each in (packed, repository)
            ]
            assert effects[0] == effects[1]


def upgraded(files):
    """Return the files after `molecule process upgrade`, with the changes that it and lint name."""
    texts = {
        path: process_files.migrate(path, files).text
        for path, text in files.items()
        if process_files.may_be_old(path, text)
    }
    removed = "|".join(removed_settings.FIELDS.keys() - {"types"}) + "|types(?=: values)"
    line = re.compile(rf"(, |\n +)(({removed}): \w+|shape: auto|ambiguous_dates: warn)")
    files = files | {path: line.sub("", text) for path, text in texts.items()}
    return with_advised_lines(files)


def with_advised_lines(files):
    read = package.read({path: text.encode() for path, text in files.items()}, REGISTRY)
    changed = accepted_repeats.after("\n".join(map(str, (*read.findings, *read.refusals()))), files)
    return with_advised_lines(changed) if changed else files


def test_the_sample_repository_is_valid() -> None:
    assert record_state.pack(upgraded(record_state.read_repository(surface.SAMPLE)))["versions"]


@pytest.mark.parametrize("release", releases.listed())
def test_components_added_after_a_release_need_a_newer_rules_version(release: str) -> None:
    """A process that uses one is rejected until the upgrade is final: old nodes cannot run it."""
    rules = releases.listed()[release]["rules"]
    released = set(fixtures.recording(release)["components"])
    current = set(record_state.component_types())
    assert released - current == set(), "deployed versions may still use these components"
    if rules < OLDEST_LIVE_RULES:
        return  # Its nodes never run beside today's.
    assert current - released == {
        name for name, first in feature_gates.COMPONENTS.items() if first > rules
    }, f"declare each new component with a rules version above {rules}"


def test_fields_added_after_the_newest_release_need_a_newer_rules_version() -> None:
    """A file that uses one is rejected until the upgrade is final: old nodes cannot load it."""
    version, release = list(releases.listed().items())[-1]
    released = json.loads(fixtures.read_text(version, fixtures.SURFACE))["component"]
    unlisted = [
        f"{name}: {detail}"
        for name, details in extract_surface.collect(extract_surface.components()).items()
        for detail in details
        if name in released and detail not in released[name] and not detail.endswith("optional")
        if not any(
            new_fields.rules_of(name.split()[1], path) > release["rules"]
            for path in (detail.replace(" = ", "="), detail.split()[0])
        )
    ]
    assert unlisted == [], "list these in new_fields.FIELDS"


@pytest.mark.parametrize("release", [name for name in releases.listed() if name != "0.1.0"])
def test_the_files_of_a_release_use_no_newer_field(release: str) -> None:
    rules = releases.listed()[release]["rules"]
    for repository in fixtures.recording(release)["processes"]:
        files = {name: text.encode() for name, text in repository["files"].items()}
        assert list(new_fields.find(files, Limits(), newer_than=rules)) == []
