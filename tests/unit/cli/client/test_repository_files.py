"""Which files `molecule apply` finds."""

import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


@pytest.mark.parametrize("folder", ["..", "../../.repo"])
def test_apply_finds_the_files_wherever_their_folder_is(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch, folder: str
) -> None:
    names = ["environments/dev.yaml", "processes/a.yaml"]
    for name in names:
        path = shell.folder / ".repo" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(name)
    monkeypatch.chdir(shell.folder / ".repo" / "processes")
    service.resources["apply/dev"] = {"environment": "dev", "processes": [], "warnings": []}
    assert shell.run("apply", "-f", folder, "--environment", "dev").code == 0
    assert sorted(service.calls[0].files) == names
