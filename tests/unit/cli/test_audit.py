"""Every command that talks to a cluster takes `--reason`, and exported audit logs are verified."""

import inspect

import pytest

from molecule.cli.client.options import CommonOptions
from molecule.cli.main import main
from molecule.model.encoding import audit_chain, reason_header
from tests.unit.cli.conftest import commands


def test_every_command_with_a_cluster_client_accepts_a_reason():
    checked, missing = [], []
    for name, command in commands():
        parameters = inspect.signature(command.default_command).parameters.values()
        source = inspect.getsource(command.default_command)
        if any(each.annotation is CommonOptions for each in parameters) or "Client(" in source:
            arguments = command.assemble_argument_collection()
            (checked if any("--reason" in each.names for each in arguments) else missing).append(
                name
            )
    assert sorted(missing) == ["console", "pod check"]  # They change nothing themselves.
    assert {"apply", "credential set", "cluster transfer", "table put"} <= set(checked)


@pytest.mark.parametrize("reason", ["100% sure", "Zürich\r\nx: y", " 障害 "])
def test_any_reason_survives_the_header(reason):
    encoded = reason_header.encode(reason)
    assert encoded.isascii()
    assert encoded.isprintable()
    assert reason_header.decode(encoded) == reason


def exported(actor="anna"):
    """Return the lines of an export whose first ten records have expired."""
    records, previous = [], "ten"
    for sequence in (11, 12, 13):
        record = {"sequence": sequence, "previous_hash": previous, "actor": actor}
        previous = audit_chain.record_hash(record)
        records.append({**record, "hash": previous})
    chain = {"expired": 10, "expired_hash": "ten", "last": 13, "last_hash": previous}
    return [{"chain": chain}, *records]


def rehashed(record):
    return {**record, "hash": audit_chain.record_hash(record)}


LINES = exported()


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (LINES, "intact, 3 records"),
        ([*LINES[:2], {**LINES[2], "actor": "ben"}, LINES[3]], "record 12 was altered"),
        ([*LINES[:2], rehashed({**LINES[2], "actor": "ben"}), LINES[3]], "record 12 was altered"),
        ([*LINES[:2], LINES[3]], "record 12 is missing"),
        (LINES[:3], "record 13 is missing"),
        (exported("ben"), "record 13 or an earlier one was altered"),
        (LINES[1:], "is not an export of the audit log"),
    ],
)
def test_an_exported_file_is_verified(tmp_path, capsys, lines, expected):
    file = tmp_path / "audit.jsonl"
    file.write_bytes(b"".join(audit_chain.encode(line) + b"\n" for line in lines))
    code = main(["audit", "verify", str(file), "--anchor", f"13:{LINES[3]['hash']}"])
    assert expected in "".join(capsys.readouterr())
    assert code == (0 if lines is LINES else 1)
