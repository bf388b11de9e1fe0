"""What triggers of brokers share: each message is an execution or a dead letter, once."""

import asyncio
import gzip
import io
import zipfile
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

import pytest

from molecule.component.config import Config
from molecule.component.registry import discover, trigger
from molecule.component.spec import Spec
from molecule.component.triggering import (
    GroupRecord,
    Stamp,
    SubmissionRefused,
    TriggerContext,
    TriggerSubmission,
)
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.definition.resources.build_results import Environment, ProcessStamper
from molecule.expression.names import Names
from molecule.formats import reading
from molecule.model.document import Document
from molecule.model.naming.ids import VersionId
from molecule.triggers import messages
from molecule.triggers.messages import FIELDS, Intake, Message, header_to_json
from tests.components.trigger_fakes import Cluster, Context, Died


@trigger("broker", Spec(summary="Takes what it is given.", fields=FIELDS, runs_always=True))
class Broker:
    def __init__(self, config: Config) -> None:
        self.intake = Intake(config, "broker")

    def admit(self, document: Document, names: Names) -> str:
        return self.intake.admit(document, names)

    async def run(self, context: TriggerContext) -> None:
        await context.wait(0)


REGISTRY = discover(extensions=False)
REGISTRY.add(Broker)


async def take(cluster: Cluster, *messages: Message, dies_at: int = -1, **fields: Any) -> None:
    """As one life of a trigger would, with a process that has these fields of a trigger."""
    lines = [f"  {name}: {value}" for name, value in fields.items() if name != "by"]
    if "by" in fields:
        lines.append(f"options: {{concurrency: {{by: {fields['by']}}}}}")
    text = "\n".join(
        [
            "molecule: 2",
            "process: late",
            "trigger:",
            "  type: broker",
            *lines,
            "steps: [{id: a, type: stop}]",
        ]
    )
    parsed = parse_process(text.encode(), "p.yaml", REGISTRY, Limits())
    definition = parsed.definition
    assert definition is not None, [str(finding) for finding in parsed.findings]
    component: Broker = definition.trigger.component
    place = Environment("dev")
    version = VersionId("v")
    door = ProcessStamper(definition.options, place, definition.name, version, Limits(), component)
    await component.intake.take(Context(cluster, None, stamper=door, dies_at=dies_at), messages)


def a_message(content: bytes = b'{"id": 1}', id_: str = "orders/7", **fields: Any) -> Message:
    return Message(id_, content, **fields)


async def test_a_message_is_an_execution_that_knows_where_it_comes_from() -> None:
    cluster = Cluster()
    await take(cluster, a_message(facts={"headers": {"kind": "new"}}))
    (submission,) = cluster.executions.values()
    (document,) = submission.documents
    assert document.value == {"id": 1}
    fields = {"name": "broker", "message": {"headers": {"kind": "new"}, "id": "orders/7"}}
    assert document.properties["trigger"] == fields


async def test_a_message_says_since_when_it_is_there() -> None:
    cluster = Cluster()
    await take(cluster, a_message(came_at_ms=1_700_000_000_123), a_message(id_="orders/8"))
    result = [one.came_at_ms for one in cluster.executions.values()]
    assert result == [1_700_000_000_123, 0]


async def test_a_message_says_which_trace_it_is_part_of() -> None:
    cluster = Cluster()
    fields = {"headers": {"Traceparent": "00-ab-cd-01"}}
    await take(cluster, a_message(facts=fields), a_message(id_="orders/8"))
    assert [one.traceparent for one in cluster.executions.values()] == ["00-ab-cd-01", ""]


@pytest.mark.parametrize("dies_at", range(6))
async def test_a_redelivered_message_starts_no_second_execution(dies_at: int) -> None:
    cluster = Cluster()
    messages = [a_message(b"1", "a"), a_message(b"2", "b"), a_message(b"no json", "c")]
    try:
        await take(cluster, *messages, dies_at=dies_at)
    except Died:
        await take(cluster, *messages)
    assert cluster.values() == [1, 2]
    assert {place for place, _ in cluster.bad} == {"broker c"}


async def test_a_packed_bomb_is_a_dead_letter_before_it_fills_the_memory(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Else each worker that gets it dies of it, and the broker gives it to the next one."""
    monkeypatch.setattr(reading.MEMORY_LIMIT, "bytes_max", 6_000_000)
    cluster = Cluster()
    bomb = a_message(gzip.compress(b"{}\n" * 10_000))
    await take(cluster, bomb, compression="gzip", format="json_lines")
    assert cluster.executions == {}
    assert "memory" in cluster.bad[0][1]


async def test_two_messages_with_the_same_id_are_both_accepted() -> None:
    cluster = Cluster()
    await take(cluster, a_message(b"1"), a_message(b"2"))
    assert cluster.values() == [1, 2]


async def test_only_a_broker_offset_identifies_a_message_as_an_event() -> None:
    placed, called = Cluster(), Cluster()
    await take(placed, a_message(), a_message(id_="orders/8", has_place=False))
    await take(called, a_message(), dedup="id")
    found = [one.names_event for one in (*placed.executions.values(), *called.executions.values())]
    assert found == [True, False, False]


async def test_dedup_names_a_message_whatever_the_broker_calls_it() -> None:
    cluster = Cluster()
    messages = [a_message(b'{"no": 5, "n": %d}' % n, str(n)) for n in range(2)]
    await take(cluster, *messages, dedup="no")
    assert cluster.values() == [{"no": 5, "n": 0}]
    await take(cluster, *messages, dedup="$trigger.message.id")
    assert len(cluster.values()) == 3


async def test_executions_of_one_ordering_key_run_in_turn_unless_the_process_has_its_own() -> None:
    both: dict[str, dict[str, Any]] = {"ann": {}, "1": {"by": "id"}}
    for key, options in both.items():
        cluster = Cluster()
        await take(cluster, a_message(ordering_key="ann"), **options)
        (submission,) = cluster.executions.values()
        assert submission.stamp.concurrency_key == key


async def test_others_go_on_between_two_messages_whose_expressions_take_long(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Else the worker is taken for stuck, and so is the next one that gets them."""
    monkeypatch.setattr(messages, "_TIME_SLICE_S", -1)
    turns, seen = 0, []

    async def others() -> None:
        nonlocal turns
        while True:
            turns += 1
            await asyncio.sleep(0)

    def stamp(*_: Any, **__: Any) -> Stamp:
        seen.append(turns)
        return Stamp()

    monkeypatch.setattr(ProcessStamper, "stamp", stamp)
    task = asyncio.create_task(others())
    await take(Cluster(), *(a_message(id_=str(n)) for n in range(5)))
    task.cancel()
    assert len(set(seen)) == 5


async def test_members_selects_the_files_of_a_zip_message() -> None:
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        archive.writestr("readme.txt", "not JSON")
        archive.writestr("in/order.json", '{"id": 7}')
    cluster = Cluster()
    await take(cluster, a_message(packed.getvalue()), compression="zip", members='"*.json"')
    (submission,) = cluster.executions.values()
    assert [document.value for document in submission.documents] == [{"id": 7}]


async def test_the_records_of_a_message_are_its_documents() -> None:
    cluster = Cluster()
    packed = gzip.compress("name\nZoë\nAda\n".encode("iso-8859-1"))
    await take(cluster, a_message(packed), format="csv", charset="iso-8859-1", compression="gzip")
    (submission,) = cluster.executions.values()
    assert [document.value for document in submission.documents] == [
        {"name": "Zoë"},
        {"name": "Ada"},
    ]


@pytest.mark.parametrize(
    ("content", "fields", "reason"),
    [
        (b"{", {}, "line 1: invalid JSON"),
        (b"name\n", {"format": "csv"}, "the message contains no records"),
        (b"a,b\n1,2\n3\n", {"format": "csv"}, "line 3"),
        (b"1", {"compression": "gzip"}, "gzip"),
        (b"{}", {"dedup": "no"}, "dedup"),
        (b"[" * 300 + b"]" * 300, {}, "nested more than 200 levels deep"),
        (b"a,b\n1,2\n", {"format": "csv", "charset": "utf-16"}, "invalid utf-16"),
    ],
)
async def test_an_unparsable_message_is_set_aside_whole(
    content: bytes, fields: dict[str, Any], reason: str
) -> None:
    cluster = Recording()
    await take(cluster, a_message(content, facts={"queue": "orders"}), **fields)
    assert cluster.executions == {}
    (kept,) = cluster.kept
    assert reason in kept.reason
    assert kept.content == content
    assert kept.facts == {"name": "broker", "message": {"queue": "orders", "id": "orders/7"}}


async def test_later_dead_letters_are_new_ones_for_the_cluster() -> None:
    cluster = Recording()
    await take(cluster, *(a_message(b"{", str(n)) for n in range(60)))
    await take(cluster, a_message(b"{", "last"))
    seen = [(group.through, group.rejected) for group in cluster.told]
    assert [rejected for _, rejected in seen] == [50, 60, 61]
    assert sorted(set(seen)) == seen


async def test_only_the_refused_message_of_a_batch_is_set_aside() -> None:
    cluster = Recording(refuses=3)
    await take(cluster, *(a_message(b"%d" % n, str(n)) for n in range(5)))
    assert cluster.values() == [0, 1, 2, 4]
    assert [(kept.place, kept.content) for kept in cluster.kept] == [("broker 3", b"3")]


async def test_a_refusal_unrelated_to_the_message_is_raised_and_sets_nothing_aside() -> None:
    cluster = Recording(refuses=0, code="not_found")
    with pytest.raises(SubmissionRefused):
        await take(cluster, a_message(b"0"))
    assert cluster.kept == []


async def test_a_message_too_large_for_one_dead_letter_is_kept_in_parts() -> None:
    cluster = Recording()
    content = b"{" + bytes(range(256)) * 40_000
    await take(cluster, a_message(content))
    assert [kept.place for kept in cluster.kept] == [
        "broker orders/7, part 1 of 2",
        "broker orders/7, part 2 of 2",
    ]
    assert b"".join(kept.content for kept in cluster.kept) == content


def test_headers_are_shown_as_expressions_can_have_them() -> None:
    at = datetime(2026, 1, 2, tzinfo=UTC)
    given = {"a": b"text", "b": b"\xff", "c": at, "d": [1, {"e": None}], "f": 1.5}
    assert header_to_json(given) == {
        "a": "text",
        "b": "/w==",
        "c": "2026-01-02T00:00:00+00:00",
        "d": [1, {"e": None}],
        "f": 1.5,
    }


class Recording(Cluster):
    """Keeps what it was told of dead letters; accepts all but one value."""

    def __init__(self, refuses: int | None = None, code: str = "limit_exceeded") -> None:
        super().__init__()
        self.told: list[GroupRecord] = []
        self._refused = (refuses, code)

    @property
    def kept(self) -> list[Any]:
        return [kept for group in self.told for kept in group.bad_records]

    def take(self, submissions: Sequence[TriggerSubmission], group: GroupRecord | None) -> None:
        value, code = self._refused
        if any(one.documents[0].value == value for one in submissions):
            raise SubmissionRefused(code, "too large")
        super().take(submissions, group)
        self.told += [group] if group is not None else []
