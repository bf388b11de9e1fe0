"""Process files and packed versions from every release keep their meaning."""

import pytest

from molecule.cluster.rules import feature_gates
from molecule.component.registry import discover
from molecule.definition import package
from tests.upgrade import fixtures, releases, surface
from tests.upgrade.scripts import record_state

REGISTRY = discover(extensions=False)


@pytest.mark.parametrize("release", releases.listed())
def test_a_version_packed_by_a_release_opens_unchanged(release: str) -> None:
    repositories = fixtures.recording(release)["processes"]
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
def test_the_files_of_a_release_pack_to_the_same_versions(release: str) -> None:
    """Applying an unchanged repository after an upgrade must not create new versions."""
    repositories = fixtures.recording(release)["processes"]
    assert repositories
    for repository in repositories:
        assert record_state.pack(repository["files"]) == repository


def test_the_sample_repository_is_valid() -> None:
    assert record_state.pack(record_state.read_repository(surface.SAMPLE))["versions"]


@pytest.mark.parametrize("release", releases.listed())
def test_components_added_after_a_release_need_a_newer_rules_version(release: str) -> None:
    """A process that uses one is rejected until the upgrade is final: old nodes cannot run it."""
    rules = releases.listed()[release]["rules"]
    released = set(fixtures.recording(release)["components"])
    current = set(record_state.component_types())
    assert released - current == set(), "deployed versions may still use these components"
    assert current - released == {
        name for name, first in feature_gates.COMPONENTS.items() if first > rules
    }, f"declare each new component with a rules version above {rules}"
