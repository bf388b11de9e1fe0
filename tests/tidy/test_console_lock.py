"""The console's lock file works with any npm registry."""

import json

from tests.tidy.source import ROOT


def test_packages_are_pinned_by_hash_and_name_no_registry() -> None:
    packages = json.loads((ROOT / "console" / "package-lock.json").read_bytes())["packages"]
    del packages[""]
    assert packages
    assert [name for name, package in packages.items() if "resolved" in package] == []
    assert [name for name, package in packages.items() if "integrity" not in package] == []
