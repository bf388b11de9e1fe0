"""Fixing and redriving a dead letter on real nodes."""

import json
from typing import Any

import pytest

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.cluster.processes import repairing

pytestmark = pytest.mark.asyncio(loop_scope="session")


async def letters_of(cluster: Cluster, execution: str) -> list[dict[str, Any]]:
    async def look() -> list[dict[str, Any]] | None:
        listed = await cluster.get("/api/v1/deadletters", execution=execution, fresh="true")
        return listed.json()["items"] or None

    return await poll_until(look, what=f"dead letters of {execution}", within_s=120)


async def test_a_corrected_dead_letter_resumes_at_the_step_that_failed(cluster: Cluster) -> None:
    await cluster.deployed(repairing(target=cluster.recorder.url), "repairing")
    name = cluster.name("mended")
    first = await cluster.accepted("repaired", f"{name}.1", key=name, code="wrong")
    await cluster.all_completed([first])
    (letter,) = await letters_of(cluster, first)
    assert (letter["state"], letter["step"]) == ("open", "check")
    second = await cluster.accepted("repaired", f"{name}.2", key=name, code="right")
    assert (await cluster.show(second))["blocked_by_key"]

    path = f"/api/v1/deadletters/{letter['id']}/redrive"
    mended = {"name": f"{name}.1", "key": name, "code": "right"}
    body = {"document": mended, "reason": "the code was wrong"}
    answers = [await cluster.post(path, body) for _ in range(2)]
    assert all(answer.is_success for answer in answers), [answer.text for answer in answers]
    (again,) = {answer.json()["redriven_as"] for answer in answers}
    await cluster.all_completed([again, second])

    result = [effect for effect in cluster.recorder.effects if effect[0].startswith(name)]
    assert [effect for effect, _ in result] == [
        *(f"{name}.1-first", f"{name}.1-last", f"{name}.2-first", f"{name}.2-last"),
    ]
    assert {key.partition("/")[0] for _, key in result[:2]} == {first}
    shown = await cluster.read(f"deadletters/{letter['id']}", fresh="true")
    assert (shown["state"], shown["documents"][0]["value"]["code"]) == ("redriven", "wrong")
    assert shown["edited_documents"][0]["value"] == mended
    listed = await cluster.read("processes/repaired")
    assert json.dumps(listed["held_keys"]) == "[]"
