"""Each field keeps the highest version that has set it."""

import random

import pytest

from molecule.model.records import field_versions, source_versions


@pytest.mark.parametrize("seed", range(50))
def test_the_stored_string_agrees_with_a_table(seed):
    draw, stored, table = random.Random(seed), "", dict.fromkeys("abcd", -1)
    for _ in range(12):
        version, fields = draw.randrange(9), draw.sample("abcd", draw.randrange(4))
        newer = {one for one in fields if table[one] > version}
        assert field_versions.newer_fields(stored, f"n{version}", fields) == newer
        if fields or version >= max(table.values()):
            table |= {one: max(table[one], version) for one in fields or table}
        digests = field_versions.digests(fields)
        stored = field_versions.merged(stored, f"n{version}", digests) or stored
        assert source_versions.newest_in(stored) == f"n{max(table.values())}"


def test_a_version_of_another_kind_changes_nothing():
    stored = field_versions.merged("", "n1", field_versions.digests("a"))
    assert field_versions.merged(stored, "t5.0", field_versions.digests("b")) is None
