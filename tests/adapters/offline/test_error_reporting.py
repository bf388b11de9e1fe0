"""How the process that works on the files of a stopped node reports errors."""

import errno

import pytest

from molecule.offline import __main__ as offline


async def test_a_full_disk_is_told_without_the_name_of_a_file(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def full(_asked: object) -> dict[str, object]:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(offline, "_OPERATIONS", {"verify": full})
    result = await offline._dispatch({"do": "verify"})
    assert result == {"error": "No space left on device", "code": "file"}
