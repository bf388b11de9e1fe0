"""The support bundle redacts payloads, keys, target responses and credentials."""

import json
from pathlib import Path

import pytest

from molecule.cli.client import redaction
from molecule.cli.diagnostics import support_bundle

CANARY = "canary"


def test_executions_and_dead_letters_keep_only_fields_generated_by_the_cluster() -> None:
    one = {
        "id": "e1",
        "state": "FAILED",
        "error": CANARY,
        "track": {"order": CANARY},
        "idempotency_key": CANARY,
        "concurrency_key": CANARY,
        "anything_new": CANARY,
    }
    for path in ("executions?limit=200", "executions/e1/timeline", "deadletters?state=open"):
        assert CANARY not in str(redaction.redact_response(path, {"items": [one], "next": None}))
    kept = redaction.redact_response("executions?limit=2", {"items": [one], "next": "x"})
    assert kept == {"items": [{"id": "e1", "state": "FAILED"}], "more": True}


def test_texts_of_targets_are_blanked_however_deep_they_stand() -> None:
    view = {"items": [{"process": "orders", "trigger_last_error": CANARY, "last_error": ""}]}
    assert redaction.redact_response("processes", view) == {
        "items": [{"process": "orders", "trigger_last_error": "[redacted]", "last_error": ""}]
    }


def test_by_which_words_of_documents_people_looked_and_collected_stays_here() -> None:
    changed = {"kind": "bulk", "subject": "b1", "text": f"cancel 3: key={CANARY} step=a"}
    other = {"kind": "lever", "subject": "process dev/orders", "text": "paused"}
    result = redaction.redact_response("cluster/changes", {"items": [changed, other], "next": None})
    assert result["items"] == [{**changed, "text": "cancel 3: [redacted]"}, other]
    many = {"items": [{"id": "b1", "filter": f"key={CANARY}"}]}
    lists = {"items": [{"queue": "collect:1", "collects": f"orders/gather {CANARY}"}]}
    for path, view in (("bulk-actions", many), ("queues", lists)):
        assert CANARY not in str(redaction.redact_response(path, view))


def test_a_line_that_a_process_logged_says_only_that_it_did() -> None:
    line = {"msg": "log", "execution": "e1", "text": CANARY, "documents": [CANARY]}
    assert redaction.redact_log_line(line) == {"msg": "log", "execution": "e1"}


def test_a_log_line_keeps_its_reason_only_if_that_is_a_code() -> None:
    lines = [{"reason": "node_lost"}, {"reason": f"{CANARY}.csv: the header repeats a name"}]
    reasons = [redaction.redact_log_line(line)["reason"] for line in lines]
    assert reasons == ["node_lost", "[redacted]"]


def test_logs_of_one_folder_all_go_along_also_with_the_times_of_the_journal(
    tmp_path: Path,
) -> None:
    places = [tmp_path / "n1.jsonl", tmp_path / "n2.jsonl", *(tmp_path / x / "log" for x in "ab")]
    places.append(tmp_path / "more" / "a" / "log")
    for number, place in enumerate(places):
        place.parent.mkdir(exist_ok=True, parents=True)
        place.write_text(f'Dec 24 02:47:41 n1 molecule[17]: {{"msg": "{number}"}}\n')
    assert support_bundle._log_tails(tuple(places)) == {
        "logs/n1.jsonl": '{"msg": "0"}',
        "logs/n2.jsonl": '{"msg": "1"}',
        "logs/a.jsonl": '{"msg": "2"}',
        "logs/b.jsonl": '{"msg": "3"}',
        "logs/a-more.jsonl": '{"msg": "4"}',
    }


@pytest.mark.parametrize(
    "text",
    [
        f"postgresql://anna:{CANARY}@db/orders",
        f"Authorization: Bearer {CANARY}",
        f"-----BEGIN PRIVATE KEY-----\n{CANARY}\n-----END PRIVATE KEY-----",
        f'{{"password": "{CANARY}"}}',
        f"login failed, password={CANARY}",
        f"api_key = {CANARY}",
        f"redis://:{CANARY}@cache/0",
        f"Authorization: Basic {CANARY}",
        f"https://files.example.com/a?X-Amz-Signature={CANARY}&x=1",
        f"password=123-{CANARY}",
        f'{{"password": "correct horse, {CANARY}"}}',
        f'{{"secret": "a \\" {CANARY}"}}',
        json.dumps({"reason": json.dumps({"password": f"a b {CANARY}"})}),
    ],
)
def test_credentials_are_redacted_from_any_text(text: str) -> None:
    assert CANARY not in redaction.redact_secrets(f"before {text} after")


def test_plain_words_stay() -> None:
    text = '{"token": 17, "step": "pay", "at_ms": 1}'
    assert redaction.redact_secrets(text) == text
    text = 'token: 17\n{"trigger_token":3}\n{"subject": "join token", "n": 1} [token=5]'
    assert redaction.redact_secrets(text) == text
