"""`collect`: what it says to the cluster, and how a list comes through."""

import asyncio
from typing import Any

import pytest

from molecule.component.clients.queue_clients import CollectedDocument
from molecule.component.contract import CallContext, Reply
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId, EffectKey
from tests.components.builders import a_context, a_document, a_step

CONFIG = "{type: collect, by: order, max: parts, until: last = true, timeout: 5s}"


class Lists:
    """A cluster that says whether the list is complete."""

    def __init__(self, execution: str = "") -> None:
        self.execution = execution
        self.added: list[CollectedDocument] = []

    async def collect(self, added: CollectedDocument, *, effect_key: EffectKey) -> str:
        assert effect_key == "e/s/d"
        self.added.append(added)
        return self.execution


def perform(client: Any, document: Document, config: str = CONFIG) -> Reply:
    step = a_step(config).component
    call = CallContext(EffectKey("e/s/d"), 1.0, 1.0, lambda: None)
    reply: Reply = asyncio.run(step.perform(client, step.prepare(document, a_context()), call))
    return reply


def test_a_document_goes_into_its_list_with_its_properties_and_ends_here() -> None:
    lists = Lists()
    document = a_document({"order": 7, "parts": 3, "last": False}, note="x")
    reply = perform(lists, document)
    assert (reply.ends, reply.detail) == (True, "add to 7")
    kept = Document(DocumentId("0"), document.value, properties={"note": "x", "collected": "step"})
    assert lists.added == [CollectedDocument(kept, "step", "7", 3, False, 5_000)]


def test_adding_the_last_document_names_the_execution_that_continues() -> None:
    lists = Lists("e9")
    reply = perform(lists, a_document({"order": "a", "parts": 2, "last": True}))
    assert (reply.ends, reply.detail) == (True, "add to a: complete, continued by e9")
    assert lists.added[0].is_last


def test_a_collected_list_passes_through_without_a_cluster_call() -> None:
    lists = Lists()
    reply = perform(lists, a_document({"order": "a"}, collected="step"))
    assert (reply.ends, reply.values, lists.added) == (False, ({"order": "a"},), [])
    perform(lists, a_document({"order": "a", "parts": 2, "last": True}, collected="another"))
    assert len(lists.added) == 1


@pytest.mark.parametrize("parts", [0, "2", True, None, 1.5])
def test_max_must_be_a_positive_integer(parts: Any) -> None:
    with pytest.raises(StepError, match="max: must return a positive integer"):
        perform(Lists(), a_document({"order": "a", "parts": parts, "last": True}))


def test_a_number_may_be_written_as_it_is() -> None:
    lists = Lists()
    perform(lists, a_document({"order": "a"}), "{type: collect, by: order, max: 10}")
    assert (lists.added[0].count, lists.added[0].timeout_ms) == (10, 86_400_000)
