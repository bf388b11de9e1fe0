"""Enforce the `from` and `not_from` fields of an approval step."""

from collections.abc import Callable, Collection

import orjson

from molecule.access.policy import ADMIN, Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.component.approval_pause import SUBMITTER, Question
from molecule.model.errors import Forbidden
from molecule.model.naming.ids import ExecutionId
from molecule.node.access.identity.records import TOKENS
from molecule.storage.state_store import StateStore


def check_approver(actor: Actor, question: Question, submitters: Collection[str]) -> None:
    """Raise `Forbidden` unless `actor` may decide. A user's API token counts as that user."""
    if actor == ADMIN:
        return
    groups = (actor.owner or actor).groups
    names = {actor.subject, actor.person, *(f"group:{group}" for group in groups)}
    if not names.isdisjoint(submitters):
        names.add(SUBMITTER)
    if excluded := sorted(names.intersection(question.excluded)):
        raise Forbidden(
            f"{actor.subject} may not decide this approval, because `not_from` lists "
            f"{', '.join(excluded)}: ask another approver"
        )
    if question.approvers and names.isdisjoint(question.approvers):
        raise Forbidden(
            f"{actor.subject} may not decide this approval, because `from` allows only "
            f"{', '.join(question.approvers)}"
        )


class SubmitterLookup:
    """Finds the caller who started an execution."""

    def __init__(self, state: Callable[[], ClusterState], store: StateStore) -> None:
        self._state, self._store = state, store

    async def subjects(self, execution: str) -> list[str]:
        """Return the submitter and, for an API token, the user who created it.

        The submitter of a dispatched execution is that of the execution that dispatched it.
        """
        kind, name = "execution", execution
        while kind == "execution":
            kind, _, name = (await self._actor(name)).partition(":")
        record = self._state().access.get(TOKENS.name, name) if kind == "token" else None
        owner = TOKENS.decode(record).owner if record is not None else ""
        return [f"{kind}:{name}", *([f"user:{owner}"] if owner else [])]

    async def _actor(self, execution: str) -> str:
        active = self._state().executions.get(ExecutionId(execution))
        if active is not None:
            return active.actor
        ended = await self._store.history_one(execution)
        return "" if ended is None else str(orjson.loads(ended.body)["actor"])
