"""`molecule approval`: deciding approvals from the command line."""

import json

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def test_approve_and_decide_send_the_choice_and_why(
    shell: Shell, service: FakeGatewayService
) -> None:
    service.resources["decide/e1.c1"] = {"id": "e1.c1", "choice": "approve"}
    assert shell.run("approval", "approve", "e1.c1", "--comment", "fine").code == 0
    assert shell.run("approval", "reject", "e1.c1").code == 0
    assert shell.run("approval", "decide", "e1.c1", "--choice", "later").code == 0
    assert [json.loads(call.json) for call in service.calls] == [
        {"choice": "approve", "comment": "fine"},
        {"choice": "reject", "comment": ""},
        {"choice": "later", "comment": ""},
    ]
