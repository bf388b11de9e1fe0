"""The trigger `queue`: each item becomes one execution, wherever a life of the trigger ends."""

import contextlib
from collections.abc import Sequence
from typing import Any

import pytest

from molecule.component.clients.queue_clients import QueuedItem
from molecule.component.triggering import SubmissionRefused, Trigger, TriggerSubmission
from molecule.config import Limits
from molecule.definition.process.parser import parse_process
from molecule.expression.expression import data_error
from tests.components.builders import REGISTRY
from tests.components.trigger_fakes import Cluster, Context, Died, Idle, OpenDoor


def parsed(**fields: str) -> Any:
    body = "\n".join(f"  {name}: {value}" for name, value in fields.items())
    text = (
        f"molecule: 2\nprocess: late\ntrigger:\n  type: queue\n{body}\n"
        "steps: [{id: a, type: stop}]\n"
    )
    return parse_process(text.encode(), "p.yaml", REGISTRY, Limits())


def a_trigger() -> Trigger:
    found = parsed(queue="parcels")
    assert found.definition is not None, [str(finding) for finding in found.findings]
    made: Trigger = found.definition.trigger.component
    return made


def filled(*values: Any, key: str = "") -> Cluster:
    items = {n: QueuedItem(n, value, key, 1_000) for n, value in enumerate(values, start=5)}
    return Cluster(queues={"parcels": items})


async def live(cluster: Cluster, **options: Any) -> Context:
    context = Context(cluster, None, **options)
    with contextlib.suppress(Idle, Died):
        await a_trigger().run(context)
    return context


async def test_waiting_items_share_an_execution_with_per_batch() -> None:
    cluster = filled(1, 2, 3, key="ann")
    trigger = parsed(queue="parcels", per="batch").definition.trigger.component
    with pytest.raises(Idle):
        await trigger.run(Context(cluster, None))
    assert (len(cluster.executions), cluster.values()) == (1, [1, 2, 3])
    assert cluster.queues == {"parcels": {}}


async def test_an_item_is_a_document_that_knows_where_it_comes_from() -> None:
    cluster = filled({"id": 1}, key="ann")
    context = await live(cluster)
    (submission,) = cluster.executions.values()
    (document,) = submission.documents
    assert document.value == {"id": 1}
    fields = {"name": "queue", "queue": "parcels", "key": "ann", "put": "1970-01-01T00:00:01Z"}
    assert document.properties["trigger"] == fields
    assert (submission.queue, submission.item) == ("parcels", 5)
    assert context.waits == [0, 1, 1, 1], "it looks again at once only where there was something"


async def test_executions_of_one_key_run_in_turn_unless_the_process_has_a_key_of_its_own() -> None:
    cluster = filled({"id": "a"}, key="ann")
    await live(cluster)
    (submission,) = cluster.executions.values()
    assert submission.stamp.concurrency_key == "ann"
    cluster = filled({"id": "a"}, key="ann")
    await live(cluster, stamper=OpenDoor("id"))
    (submission,) = cluster.executions.values()
    assert submission.stamp.concurrency_key == "a"
    cluster = filled({"id": "a"}, key="long" * 100)
    await live(cluster)
    (submission,) = cluster.executions.values()
    assert len(submission.stamp.concurrency_key) == 64


@pytest.mark.parametrize("dies_at", range(8))
async def test_a_crash_at_any_point_neither_loses_nor_repeats_an_item(dies_at: int) -> None:
    cluster = filled(1, 2, 3)
    await live(cluster, dies_at=dies_at)
    await live(cluster)
    assert cluster.values() == [1, 2, 3]
    assert cluster.queues == {"parcels": {}}


class Choosy(OpenDoor):
    """Does not let some documents in."""

    def stamp(self, documents: Any, *, now_ms: int) -> Any:
        if documents[0].value == "no key":
            raise data_error("options.concurrency.by gives nothing", field="by")
        return super().stamp(documents, now_ms=now_ms)


async def test_an_item_that_fails_admission_moves_to_the_failed_queue() -> None:
    cluster = filled(1, "no key", 2)
    await live(cluster, stamper=Choosy())
    assert cluster.values() == [1, 2]
    assert [item.value for item in cluster.queues["parcels.failed"].values()] == ["no key"]


class Strict(Cluster):
    """Refuses one item for ever, and with it the entry that it comes in."""

    def take(self, submissions: Any, group: Any) -> None:
        if any(one.documents[0].value == "large" for one in submissions):
            raise SubmissionRefused("limit_exceeded", "too large")
        super().take(submissions, group)


async def test_a_refused_item_does_not_fail_the_rest_of_its_batch() -> None:
    cluster = Strict(queues=filled(1, "large", 2).queues)
    await live(cluster)
    assert cluster.values() == [1, 2]
    assert [item.value for item in cluster.queues["parcels.failed"].values()] == ["large"]


class Skipping(Cluster):
    """`overlap: skip`: nothing is accepted, and that is no error."""

    def take(self, submissions: Sequence[TriggerSubmission], group: Any) -> None:
        del submissions, group


async def test_a_skipped_item_stays_in_the_queue_and_is_retried_after_a_pause() -> None:
    cluster = Skipping(queues=filled(1).queues)
    context = await live(cluster)
    assert len(cluster.queues["parcels"]) == 1
    assert context.waits == [0, 1, 1, 1]


@pytest.mark.parametrize("wrong", [{"queue": "a/b"}, {"queue": "parcels", "every": "0s"}])
def test_a_senseless_setting_is_refused(wrong: dict[str, str]) -> None:
    assert parsed(**wrong).findings
