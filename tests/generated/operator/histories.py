"""Play a plan, and check the targets after each command and at the end."""

import contextlib
from collections import Counter
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

from molecule.config import Limits
from molecule.model.errors import Conflict, NotFound, WrongState
from molecule.wire.v1 import commands_pb2 as c
from tests.fakes.node_side import OwnerDied
from tests.fakes.working_node import working_node
from tests.generated.operator.plans import COMMANDS, IDS
from tests.generated.operator.targets import expected, open_targets

QUESTIONS = Counter()
"""The number of histories in which the planner had to ask a person, by the kind of source."""


class Player:
    """Plays the events of a plan. Its methods raise `AssertionError` at a wrong result."""

    def __init__(self, plan, node, targets):
        self.plan, self.node, self.targets = plan, node, targets
        self.changes, self._revision = [], 0

    async def play(self, event, argument):
        self.node.node.at_ms += 10
        if event not in COMMANDS:
            return await getattr(self, event)(argument)
        before = {name: self.targets.rows(name) for name in self.plan.writes}
        is_disturbed = self.targets.refused or self.node.before_commit
        with contextlib.suppress(Conflict, WrongState, NotFound):
            await getattr(self, event)(argument)
        await self.node.settle()
        for name, old in before.items():
            self._check_damage(name, old, is_disturbed=is_disturbed)
        return None

    def _check_damage(self, name, old, *, is_disturbed):
        new, right = self.targets.rows(name), expected(name, self.changes)
        change = f"{name} went from {old} to {new}, and should end as {right}"
        if name in ("pay", "ledger"):
            assert len(set(new)) == len(new), f"repeated: {change}"
        elif name == "total":
            assert is_disturbed or new >= old or new == right, f"destroyed: {change}"
        elif name == "mirror" or not is_disturbed:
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
            commits -= 1
            name = self.node.started[-1].execution
            execution = self.node.node.state.executions[name]
            # Only a person can find out what became of a payment in flight.
            if commits < 0 and not execution.intents:
                self.node.before_commit = None
                stopped = c.EndAttempt(execution=name, token=execution.token, state="PENDING")
                await self.node.act("cancel", name)
                await self.node.node.commit_command(end_attempt=stopped)
                raise OwnerDied

        self.node.before_commit = count_down

    async def change(self, prices):
        if self.plan.is_load and not self.changes:
            prices = [(id_, 1) for id_ in (*IDS, 9)]
        elif self.plan.source == "file":
            return
        rows = [(*row, version) for version, row in enumerate(prices, len(self.changes))]
        self.changes += rows
        values = [dict(zip(("id", "price", "version"), row, strict=True)) for row in rows]
        inputs = [values] if "batches" in self.plan.source else [[one] for one in values]
        for row in rows:
            self.targets.sql("REPLACE INTO source VALUES (?, ?, ?)", row)
        for given in [[{}]] if self.plan.is_load else inputs:
            await self.node.submit(*given)
            await self.node.settle()

    async def _pick(self, resource, number, **query):
        items = (await self.node.read(resource, **query))["items"]
        if not items:
            raise NotFound("nothing has failed")
        return items[::-1][number % len(items)]["id"]

    async def retry(self, number):
        await self.node.retry(await self._pick("executions", number))

    async def resume(self, number):
        name = await self._pick("executions", number, state="FAILED")
        await self.node.act("resume_execution", name)

    async def redrive(self, number):
        await self.node.act("redrive", await self._pick("deadletters", number))

    async def retry_all(self, _):
        await self.node.bulk("retry")

    async def redrive_all(self, _):
        await self.node.bulk("redrive")

    async def repair(self, number):
        await self.node.bulk("repair", {"execution": await self._pick("executions", number)})

    async def repair_all(self, _=0):
        return await self.node.bulk("repair")

    async def finish(self, _=0):
        """Fix the causes, repair, and follow the product's advice."""
        self.targets.refuse()
        self.node.before_commit = None
        for _ in range(3):
            questions = await self._repair_everything()
        QUESTIONS[self.plan.source] += bool(questions)
        for _ in range(30):
            if questions:
                await self._answer(questions[0])
                await self.node.settle()
                questions = await self._repair_everything()
        assert not questions, f"stuck: {questions}"
        for name in self.plan.writes if self.changes else ():
            rows, right = self.targets.rows(name), expected(name, self.changes)
            assert rows == right, f"incomplete: {name} has {rows} instead of {right}"
        assert not (await self.node.read("failures"))["items"], "failures are still listed"
        assert not (await self.node.read("deadletters", state="open"))["items"], "letters are open"

    async def _repair_everything(self):
        try:
            items = await self.node.bulk("repair", {"process": "job", "state": "FAILED,CANCELLED"})
        except NotFound:
            return []
        return [item for item in items if item["outcome"] != "done"]

    async def _answer(self, question):
        """Act as a person who knows the process, and can look at its source and targets."""
        name, advice = question["item"], question["detail"]
        if self.plan.source in ("cursor", "diff") and "--overwrite" in advice:
            await self._send_current_row(name)
        elif self.plan.source == "full" and "--repeat" in advice:
            await self.node.bulk("repair", repeat=True, selection=await self._execution_of(name))
        elif self.plan.source == "file" and "--skip" in advice:
            self.targets.payments += set(self.changes) - set(self.targets.payments)
            step = "in-pay/pay" if self.plan.block else "pay"
            await self.node.bulk("repair", await self._execution_of(name), skip=[step])
        elif "for its whole list: clear." in advice:  # Each document is a whole order.
            await self.node.bulk("repair", await self._execution_of(name), overwrite=True)
        else:
            raise AssertionError(f"no way out: {question}")

    async def _send_current_row(self, name):
        is_letter = "." in name
        shown = await self.node.read("deadletter" if is_letter else "documents", name)
        (row,) = shown["documents"]
        value = row["value"]
        value["price"] = dict(change[:2] for change in self.changes)[value["id"]]
        if is_letter:
            start = {"from": "in-mirror" if self.plan.block else "remove"}
            await self.node.act("redrive", name, document=value, overwrite=True, **start)
        else:
            edit = {"documents": {row["id"]: value}, "repeat": True, "overwrite": True}
            await self.node.act("retry_edited", name, **edit)

    async def _execution_of(self, item):
        is_letter = "." in item
        name = (await self.node.read("deadletter", item))["execution"] if is_letter else item
        return {"execution": name}


@contextlib.asynccontextmanager
async def player_of(plan):
    with TemporaryDirectory() as folder:
        limits = Limits(batch_rows=plan.batch_rows)
        async with (
            open_targets(Path(folder)) as targets,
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
            except AssertionError as error:
                return f"event {number} ({event[0]}): {error}"
    return None


async def report(plan, problem):
    """Remove the events that a failure does not need, and describe the rest."""
    for at in reversed(range(len(plan.events))):
        shorter = replace(plan, events=plan.events[:at] + plan.events[at + 1 :])
        if remaining := await check(shorter):
            plan, problem = shorter, remaining
    return f"{problem}\n  {plan}\n"
