"""Refuse a new version that does not recognise the records that its steps have sent by key."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from molecule.access.policy import Actor, ActorKind
from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.process.accepted_warnings import Question
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import InvalidProcess
from molecule.model.naming.ids import ProcessName
from molecule.node.clocks.time_slices import in_slices
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w

_SENT_AGAIN: Final = "so a record that was already sent is sent again if it comes back"
_INTENT: Final = "no such record can come back, or its key stays the same"


class Write(NamedTuple):
    """A step with an effect. The other fields describe its keys, and are empty without."""

    step: str
    name: str = ""
    key: str = ""
    tokens: str = ""
    """The key's expression without white space and comments."""
    keep_ms: int = 0
    effect_key: str = ""
    effect_tokens: str = ""

    @property
    def setting(self) -> str:
        """The step's `once_per`, as a file has it."""
        return f"`once_per: {{{self.name}: {self.key}}}`"


async def for_build(
    state: ClusterState,
    sources: SourceQueries,
    actor: Actor,
    environment: str,
    build: w.WorkerReply,
) -> list[str]:
    """Check the versions of an `apply`, as `for_version` does."""
    # A hub has checked each edit, but a site may skip versions or receive a rollback.
    only_warns = actor.kind is ActorKind.HUB
    warnings = []
    async for built in in_slices(build.versions):
        deployed = state.deployments.get((environment, ProcessName(built.process)))
        if deployed is not None and deployed.version != built.version:
            name = (environment, deployed.process)
            warnings += await for_version(
                state, sources, name, built.package, only_warns=only_warns
            )
    return warnings


async def for_version(
    state: ClusterState,
    sources: SourceQueries,
    name: tuple[str, ProcessName],
    package: bytes,
    *,
    only_warns: bool,
) -> list[str]:
    """Raise `InvalidProcess` if a package forgets a deployment's keys, or return the warnings.

    A deleted deployment counts, because its keys outlive it.
    """
    deployed = state.deployments.get(name)
    version = state.versions.get((deployed.process, deployed.version)) if deployed else None
    former = await sources.package(version) if version else b""
    if (b"once_per" not in former and b"effect_key" not in former) or former == package:
        return []
    described = [await sources.coded_warnings(each) for each in (former, package)]
    before, after = ([Write(**one) for one in each["writes"]] for each in described)
    steps, refusals = described[1]["steps"], []
    for path, question in dict.fromkeys(compare(before, after)):
        step = steps.get(path, steps[""])
        if question.code not in step["accepted"]:
            refusals.append(question.at(step["place"], path))
    if refusals and not only_warns:
        raise InvalidProcess(tuple(refusals))
    return list(map(str, refusals))


def compare(before: Sequence[Write], after: Sequence[Write]) -> Iterator[tuple[str, Question]]:
    """Yield each step that takes the place of one with a key, but not its keys.

    A step that is removed without a successor sends nothing, so it needs no keys.
    """
    for old in (one for one in before if one.name):
        for new in _successors(old, before, after):
            if problem := _problem(old, new):
                yield new.step, Question(WarningCode.FORGOTTEN_KEYS, *problem, _INTENT)
    for old in (one for one in before if one.effect_key):
        for new in _with_other_effect_key(old, before, after):
            what = (
                f"`effect_key` changes from `{old.effect_key}` to `{new.effect_key}`, {_SENT_AGAIN}"
            )
            yield new.step, Question(WarningCode.FORGOTTEN_KEYS, what, "keep the key", _INTENT)


def _with_other_effect_key(
    old: Write, before: Sequence[Write], after: Sequence[Write]
) -> list[Write]:
    """Return the successors whose `effect_key` differs. Without one, `missing_once_per` applies."""
    former_steps = {one.step for one in before}
    successors = [one for one in after if one.step == old.step] or [
        one for one in after if one.step not in former_steps
    ]
    is_kept = any(one.effect_tokens == old.effect_tokens for one in successors)
    return [] if is_kept else [one for one in successors if one.effect_key]


def _successors(old: Write, before: Sequence[Write], after: Sequence[Write]) -> list[Write]:
    if same_step := [one for one in after if one.step == old.step and one.name == old.name]:
        return same_step
    former_steps = {one.step for one in before}
    added = [one for one in after if one.step not in former_steps]
    if same_name := [one for one in added if one.name == old.name]:
        return [one for one in same_name if one.tokens == old.tokens] or same_name
    if same_step := [one for one in after if one.step == old.step]:
        return same_step
    # Nothing says which new step, if any, does the work of the removed one.
    former_keys = {(one.name, one.tokens) for one in before if one.name}
    return [one for one in added if (one.name, one.tokens) not in former_keys]


def _problem(old: Write, new: Write) -> tuple[str, str] | None:
    """Return what the new step forgets, and the fix."""
    hint = f"keep {old.setting}"
    if not new.name and new.step != old.step:
        what = f"has no `once_per`, but may replace step {old.step}, which had one"
        return f"{what}, {_SENT_AGAIN}", f"add {old.setting} if it does"
    if not new.name:
        return f"`once_per` was removed, {_SENT_AGAIN}", hint
    if new.name != old.name:
        return f"the name of `once_per` changes from {old.name} to {new.name}, {_SENT_AGAIN}", hint
    if new.tokens != old.tokens:
        what = f"the key of `once_per` changes from `{old.key}` to `{new.key}`, {_SENT_AGAIN}"
        return what, hint
    if new.keep_ms < old.keep_ms:
        what = "`once_for` becomes shorter, so a record that comes back later is sent again"
        return what, "keep the former `once_for`"
    return None
