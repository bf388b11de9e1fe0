"""Play a plan, and check the targets after each command and at the end."""

import contextlib
from collections import Counter
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from molecule.config import Limits
from molecule.model.errors import Conflict, MoleculeError, NotFound, WrongState
from molecule.model.operations.erasure import ERASE
from tests.adapters.node.erasure.conftest import ErasureFixture
from tests.fakes.node_side import OwnerDied
from tests.fakes.working_node import working_node
from tests.generated.operator import questions, record_checks
from tests.generated.operator.answers import Person
from tests.generated.operator.archive_checks import ArchiveChecks
from tests.generated.operator.commands import Commands
from tests.generated.operator.plans import COMMANDS
from tests.generated.operator.sources import Source, person
from tests.generated.operator.targets import expected, open_targets


class Player(Commands):
    """Plays the events of a plan. Its methods raise `AssertionError` at a wrong result."""

    def __init__(self, plan, node, targets):
        self.plan, self.node, self.targets = plan, node, targets
        self.source = Source(plan, node, targets)
        self.changes, self._revision, self._erased = self.source.changes, 0, set()
        self._person = Person(plan, node, self.source, targets)
        self._archive = ArchiveChecks(plan, node, self.source, targets)
        node.after_execution = self._archive.after_execution if plan.archive else None
        node.was_performed = targets.paid_keys.__contains__

    def _rows(self, name):
        """Return the actual and the right rows of a target, apart from those of erased people."""
        changes = [one for one in self.changes if one[0] not in self._erased]
        rows = self.targets.rows(name)
        kept = [row for row in rows if name == "total" or row[0] not in self._erased]
        return kept, expected(name, changes)

    async def play(self, event, argument):
        self.node.node.at_ms += 10
        if event not in COMMANDS:
            return await getattr(self, event)(argument)
        before = {name: self._rows(name)[0] for name in self.plan.writes}
        is_disturbed = self.targets.refused or self.node.before_commit
        with contextlib.suppress(Conflict, WrongState, NotFound):
            await getattr(self, event)(argument)
        await self.node.settle()
        for name, old in before.items():
            self._check_damage(name, old, is_disturbed=is_disturbed)
        return None

    def _check_damage(self, name, old, *, is_disturbed):
        new, right = self._rows(name)
        change = f"{name} went from {old} to {new}, and should end as {right}"
        if name in ("pay", "ledger"):
            assert len(set(new)) == len(new), f"repeated: {change}"
        elif name == "total":
            assert is_disturbed or new >= old or new == right, f"destroyed: {change}"
        elif name in ("mirror", "children", "copy") or not is_disturbed:
            # A value may be right by chance, because a change that is still owed returns to it.
            prices = Counter(change[:2] for change in self.changes)
            certain = Counter(row for row in right if prices[row] == 1)
            assert not (Counter(old) & certain) - Counter(new), f"destroyed: {change}"

    async def redeploy(self, _=0):
        self._revision += 1
        await self.node.apply(self.targets.files(self.plan.process(self._revision)))

    async def refuse(self, argument):
        self.targets.refuse(*argument)

    async def cancel(self, commits):
        """Cancel the execution that is running after this many commits."""

        async def count_down(commands):
            nonlocal commits
            if commands[0].HasField("settle_group"):
                return
            commits -= 1
            name = self.node.started[-1].execution
            execution = self.node.node.state.executions[name]
            # Only a person can find out what became of a payment in flight.
            if commits < 0 and not execution.intents:
                self.node.before_commit = None
                await self.node.act("cancel", name)
                raise OwnerDied

        self.node.before_commit = count_down

    async def change(self, prices):
        await self.source.change([one for one in prices if one[0] not in self._erased])

    async def garble(self, id_):
        self.source.garbles = id_

    async def delete(self, id_):
        self.targets.sql("DELETE FROM source WHERE id = ?", (id_,))

    async def erase(self, id_):
        """Delete a person at the source, let the process run, and erase them."""
        if self.changes:
            self._erased.add(id_)
            await self.delete(id_)
            if self.plan.source != "file":
                await self.source.deliver()
            await self._erase(id_)

    async def _erase(self, id_, **options):
        erasure = ErasureFixture(self.node.node, self.targets.folder)
        report = await erasure.act(
            ERASE, "dev", key_name="person", key_value=person(id_), **options
        )
        await erasure.flush()
        if report["complete"]:
            await record_checks.check_erased(self.node, self.targets.folder, id_)
        return report

    async def finish(self, _=0):
        """Fix the causes, repair, and follow the product's advice."""
        await self._check_traces(is_repaired=False)
        self.targets.refuse()
        self.node.before_commit = None
        has_asked = await self._person.repair_everything()
        questions.count(has_asked=has_asked, has_keys=self.plan.has_keys)
        if self.plan.archive:
            await self.source.deliver()
            await self._archive.check_complete()
        for name in self.plan.writes if self.changes and not self.plan.archive else ():
            rows, right = self._rows(name)
            assert rows == right, f"incomplete: {name} has {rows} instead of {right}"
        assert not (await self.node.read("failures"))["items"], "failures are still listed"
        assert not (await self.node.read("deadletters", state="open"))["items"], "letters are open"
        by_hand = self._person.by_hand
        if not self._erased:
            await record_checks.check_balance(self.plan, self.node, self.targets, by_hand=by_hand)
        if not by_hand:
            await self._check_traces(is_repaired=True)
        for id_ in self._erased:
            report = await self._erase(id_)
            if any(one["reason"] == "prevents_repeat" for one in report["kept"]):
                await self.source.deliver()
                report = await self._erase(id_)
            if any(one["reason"] == "inseparable" for one in report["kept"]):
                report = await self._erase(id_, include=["job"])
            assert report["complete"], f"the erasure is incomplete: {report['kept']}"

    async def _check_traces(self, *, is_repaired):
        if self.plan.is_tracked and {"pay", "ledger"}.intersection(self.plan.writes):
            for id_ in {one[0] for one in self.changes} - self._erased:
                arguments = (self.plan, self.node, self.targets, id_)
                await record_checks.check_trace(*arguments, is_repaired=is_repaired)


@contextlib.asynccontextmanager
async def player_of(plan):
    with TemporaryDirectory() as folder:
        limits = Limits(batch_rows=plan.batch_rows)
        async with (
            open_targets(Path(folder), plan) as targets,
            working_node(Path(folder), limits) as node,
        ):
            player = Player(plan, node, targets)
            await player.redeploy()
            yield player


async def check(plan):
    """Return the first wrong result of a plan, or None."""
    async with player_of(plan) as player:
        for number, event in enumerate((*plan.events, ("finish", 0)), 1):
            try:
                await player.play(*event)
            except (AssertionError, MoleculeError) as error:
                return f"event {number} ({event[0]}): {error}"
    return None


async def report(plan, problem):
    """Remove the events that a failure does not need, and describe the rest."""
    for at in reversed(range(len(plan.events))):
        shorter = replace(plan, events=plan.events[:at] + plan.events[at + 1 :])
        if remaining := await check(shorter):
            plan, problem = shorter, remaining
    return f"{problem}\n  {plan}\n"
