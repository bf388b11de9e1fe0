"""`molecule table`: the requests it sends, and the input it rejects locally."""

import io
import json
import sys

import pytest

from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.cli.conftest import Shell


def test_a_row_is_put_with_its_condition_and_taken_out(
    shell: Shell, service: FakeGatewayService
) -> None:
    row = {"key": "a/1", "value": {"n": 1}, "unique": {"ref": "X"}, "changed_at_ms": 5}
    service.resources["table_put/dev/orders/a/1"] = service.resources[
        "table_delete/dev/orders/a/1"
    ] = row
    result = shell.run(
        *("table", "put", "orders", "a/1", '{"n": 1}', "--if", "absent", "--unique", "ref=X"),
        *("-o", "json"),
    )
    assert (result.code, json.loads(result.stdout)) == (0, row)
    asked = json.loads(service.calls[-1].json)
    assert (asked["value"], asked["if"], asked["unique"]) == ({"n": 1}, "absent", {"ref": "X"})

    assert json.loads(shell.run("table", "delete", "orders", "a/1", "-o", "json").stdout) == row


def test_a_row_without_a_value_or_with_a_wrong_unique_key_is_not_sent(shell: Shell) -> None:
    nothing = shell.run("table", "put", "orders", "1")
    assert (nothing.code, "no value was given" in nothing.stderr) == (2, True)
    wrong = shell.run("table", "put", "orders", "1", "{}", "--unique", "ref")
    assert (wrong.code, "NAME=VALUE" in wrong.stderr) == (2, True)


def test_a_value_comes_from_stdin(
    shell: Shell, service: FakeGatewayService, monkeypatch: pytest.MonkeyPatch
) -> None:
    service.resources["table_put/dev/orders/1"] = {"key": "1"}
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b'{"n": 1}')))
    assert shell.run("table", "put", "orders", "1", "--file", "-").code == 0
    assert json.loads(service.calls[-1].json)["value"] == {"n": 1}
