"""Play the history of a job, and check by business key what its targets hold."""

import contextlib
import re
from dataclasses import replace
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from molecule.config import Limits
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    MoleculeError,
    NotFound,
    Overlap,
    Unavailable,
    WrongState,
)
from molecule.worker.attempts import attempt_start
from molecule.worker.write_order import write_guard
from tests.generated.operator import questions
from tests.generated.operator.commands import Commands
from tests.generated.operator.plans import COMMANDS
from tests.generated.operator.records import extensions, model, plug_ins
from tests.generated.operator.records.catalog import RECORDS, REJECTED_PRICE, WRITES
from tests.generated.operator.records.cluster import Cluster
from tests.generated.operator.records.drawing import is_well_defined
from tests.generated.operator.records.feeds import Source
from tests.generated.operator.records.jobs import Job
from tests.generated.operator.records.systems import open_systems

_REFUSALS = (Conflict, InvalidInput, NotFound, Overlap, WrongState)
_DAY_MS = 86_400_000
_EVERYTHING = {"environment": "dev"}


class Player(Commands):
    """Plays events. Executions move only in `run` and `wait`, so the other events overlap them."""

    def __init__(self, job, cluster, systems):
        self.job, self._cluster, self.systems = job, cluster, systems
        self.source, self._backup = Source(job, cluster.node, systems), None
        self.change, self.resend = self.source.change, self.source.resend
        self.change_elsewhere, self.resend_old = (
            self.source.change_elsewhere,
            self.source.resend_old,
        )
        self._revision, self._is_mistaken = 0, False
        self.questions, self._unnamed = [], []
        self._by_hand = set()
        """The versions of the changes that a person has taken over, because the planner asked."""
        self._decided, self._is_finishing = set(), False
        self._attach()

    def _attach(self):
        self.node = self.source.node = self._cluster.node
        self._turns = self.systems.turns = self.node.interleave(self.job.seed)
        self._turns.idle_polls_max = 3
        self.node.was_performed = self.systems.performed_keys.__contains__
        self.node.resolve = self._resolve

    async def play(self, event, argument):
        self.node.node.at_ms += 10
        with contextlib.suppress(*_REFUSALS if event in COMMANDS else ()):
            await getattr(self, event)(argument)
        await self._check_no_repeats()

    async def run(self, turns):
        for _ in range(turns):
            await self.node.tick_bulks()
            await self._turns.advance(1)

    async def wait(self, _=0):
        for _ in range(100):
            await self.node.settle()
            index = self.node.node.state.index
            await self.node.tick_bulks()
            if self.job.seed % 2:  # In the other histories, the operator is faster than the leader.
                await self.node.close_covered_failures()
            is_idle = index == self.node.node.state.index
            # An item waits in the queue, and a file in its folder, for its predecessors.
            if self.job.feed in ("queue", "file lines"):
                await self.source.poll()
                is_idle &= self.source.was_skipped
            if is_idle and not (self._is_finishing and await self.decide(RECORDS)):
                return
        raise AssertionError("stuck: new executions keep starting")

    async def days(self, days):
        await self.wait()
        self.node.node.at_ms += days * _DAY_MS

    async def poll(self, _):
        await self.source.poll()

    async def put_back(self, _):
        await self.source.put_back()

    async def pause(self, _):
        await self.node.act("pause", "job")

    async def unpause(self, _=0):
        await self.node.act("resume", "job")

    async def refuse(self, argument):
        await self.systems.refuse(*argument)

    async def refuse_price(self, argument):
        await self.systems.refuse(argument[0], price=argument[1])

    async def outage(self, requests):
        self.systems.outage = requests

    async def cancel(self, number):
        # Only a person can find out what became of a payment in flight.
        executions = self.node.node.state.executions.values()
        if names := [one.id for one in executions if not one.intents]:
            await self.node.act("cancel", names[number % len(names)])

    async def lose_responses(self, argument):
        """Leave the next effects of some records in doubt, while the operator is away."""
        records, *loss = argument
        self.systems.unanswered |= dict.fromkeys(records, tuple(loss))
        self.node.was_performed = None

    async def answer(self, answer):
        """Check that the doubts hold up no other record, and give each of them this answer."""
        await self.wait()
        self._check_nothing_is_held_up()
        self.systems.hidden.clear()
        for name in list(self.node.node.state.parked):
            if answer == "cancel":
                await self.node.act("cancel", name)
            elif name in self.node.node.state.parked:
                await self._resolve(name, answer)
        self.node.was_performed = self.systems.performed_keys.__contains__

    async def _resolve(self, name, answer="truth"):
        doubts = (await self.node.read("execution", name))["doubts"]
        node = self.node.node
        node.at_ms = max(node.at_ms, *(one["answer_not_before_ms"] for one in doubts))
        for doubt in doubts:
            arguments, own = {"reason": "checked"}, answer
            if answer == "truth" or (answer == "ask" and not doubt["verifiable"]):
                response = self._look_up(doubt)
                own = "done" if response else "not_done"
                if response and self.job.has_receipts and "verify.result" not in self.job.omitted:
                    arguments["result"] = response
            answers = [{"effect": doubt["effect_key"], "answer": own}]
            await self.node.act("resolve", name, answers=answers, **arguments)

    def _look_up(self, doubt):
        if effect := re.search(r"/(pay|invoice)/(\d+)", doubt["target"]):
            return self.systems.receipt(effect[1], int(effect[2]))
        return doubt["effect_key"] in self.systems.performed_keys

    async def _open_approvals(self):
        items = (await self.node.read("approvals"))["items"]
        model.check_asked_once([one["show"]["id"] for one in items], self._decided)
        return items

    async def check_approvals(self, _):
        await self.wait()
        self._check_nothing_is_held_up()

    async def decide(self, records):
        """Decide the open approvals of these records, and return whether there was one."""
        asked = [one for one in await self._open_approvals() if one["show"]["id"] % 10 in records]
        for approval in asked:
            choice = "reject" if approval["show"]["price"] == REJECTED_PRICE else "approve"
            # An earlier decision has resumed the execution, which lists the others again later.
            with contextlib.suppress(Unavailable):
                await self.node.act("decide", approval["id"], choice=choice)
                self._decided.add(approval["show"]["id"])
        return bool(asked)

    def _check_nothing_is_held_up(self):
        job, state = self.job, self.node.node.state
        has_own_order = {"concurrency", "overlap"} & job.options.keys()
        # An insert after `diff` has no key, so its runs keep their turns.
        is_keyed = job.has_keys and "ledger" not in job.writes
        # The plug-in does not declare that it keeps a change whole, so no key passes it.
        inherits = job.poll == "dedup" or (job.poll == "diff" and not job.has_plug_ins)
        # A payment and a `dispatch` have no key unless they inherit one.
        is_keyed &= inherits or (job.block != "dispatch and wait" and "pay" not in job.writes)
        # Nor has a `transaction` without `effect_key`.
        is_keyed &= not (job.has_transactions and "exact" in job.writes)
        if job.hazard == "approvals":
            # A run does not know what another process asks about, and a replacement takes a list.
            is_keyed &= job.block != "dispatch and wait" and "children" not in job.writes
        if (
            job.poll
            and is_keyed
            and not has_own_order
            and not state.deployments["dev", "job"].pause
        ):
            pending = [
                x for x in state.executions.values() if (x.state, x.process) == ("PENDING", "job")
            ]
            assert not pending, f"held_up: later runs wait for a record: {self.node.unfinished()}"

    async def back_up(self, _):
        self._backup = len(self._cluster.log), len(self.source.inputs)

    async def restore(self, days):
        """Restore the last backup. After these days, the source delivers what was lost."""
        if self._backup is None:
            return
        (length, inputs), self._backup = self._backup, None
        await self._cluster.restore(length)
        self._attach()
        await self._cluster.release()
        await self.days(days)
        await self.source.replay(inputs)

    async def withdraw(self, records):
        """Take the unsent rows of these records out of the source, while no run has read them."""
        await self.wait()
        if not self.node.unfinished():
            unsent = {one for one in self.source.ids if not self.systems.receipt("invoice", one)}
            await self.source.withdraw({one for one in unsent if one % 10 in records})

    async def redeploy(self, _=0):
        self._revision += 1
        processes = self.job.processes(self._revision, is_mistaken=self._is_mistaken)
        await self.node.apply(self.systems.files(processes))

    async def mistake(self, _):
        """Deploy a wrong mapping, which the operator corrects at the end."""
        self._is_mistaken = True
        await self.redeploy()

    async def bulk(self, action, selection=None):
        await self.node.begin_bulk(action, selection or _EVERYTHING)

    async def finish(self, _):
        """Fix the causes and repair. The targets must then hold the result of a clean run."""
        await self.systems.refuse()
        self.systems.outage, self.node.before_commit = 0, None
        self.systems.unanswered.clear()
        self._is_finishing = self.job.hazard == "approvals"
        await self.unpause()
        if not self.node.was_performed:
            await self.answer("ask")
        await self.wait()
        assert not self.node.unfinished(), f"stuck: {self.node.unfinished()}"
        if self._is_mistaken:
            await self._correct_mapping()
        await self._repair_everything()
        # Any other poll gets no further run, because that would hide an outdated row.
        if self.job.poll and (self.source.was_skipped or self.job.block.startswith("try")):
            await self.source.poll()
            await self._repair_everything()
        await self._check_targets()
        assert not self.node.unfinished(), f"stuck: {self.node.unfinished()}"
        assert not (await self.node.read("failures"))["items"], "open: failures are still listed"
        letters = (await self.node.read("deadletters", state="open"))["items"]
        assert not letters, "open: dead letters remain"
        assert not (self._unnamed and self.job.has_keys), f"unnamed: {self._unnamed}"

    async def _correct_mapping(self):
        self._is_mistaken = False
        await self.redeploy()
        await self._repair_everything()
        if self.job.poll:
            await self.source.poll()
        elif self.source.changes:
            completed = {"process": "job", "state": "COMPLETED"}
            for item in await self.node.bulk("retry", completed, repeat=True):
                if advice := re.search(r"map the input again.* retry (\w+)", item["detail"]):
                    self.questions.append(item["detail"])
                    await self.node.retry(advice[1])
                    await self.wait()
                elif item["outcome"] == "conflict" and "--overwrite" in item["detail"]:
                    await self._take_over(item)

    async def _repair_everything(self):
        for _ in range(400):  # The person answers one question in each round.
            await self.wait()
            try:
                items = await self.node.bulk("repair", _EVERYTHING | {"state": "FAILED,CANCELLED"})
            except NotFound:
                return
            refused = [item for item in items if item["outcome"] != "done"]
            if await self._confirm_forwarded(refused):
                continue
            if refused and not any(item.get("execution") for item in items):
                await self._take_over(refused[0])
                await self._dismiss(refused[0]["item"])
        raise AssertionError(f"stuck: repairs do not end: {items}")

    async def _confirm_forwarded(self, refused):
        """Answer that inputs from a queue or a parent are still owed. Return whether any ran."""
        has_started = False
        for item in refused:
            if "through a queue or another execution" in item["detail"]:
                name = item["item"]
                with contextlib.suppress(Conflict, NotFound):
                    if "." in name:
                        name = (await self.node.read("deadletter", name))["execution"]
                    answers = await self.node.bulk("repair", {"execution": name}, rows="stored")
                    has_started |= any(one["outcome"] == "done" for one in answers)
        return has_started

    async def _take_over(self, item):
        """Leave an item's changes to a person. They may be missing, but never repeated."""
        self.questions.append(item["detail"])
        name = item["item"]
        if "this file was processed before" in item["detail"]:
            return  # The notice names a file. Its records are still owed by their executions.
        shown = await self.node.read("deadletter" if "." in name else "documents", name)
        versions = re.findall(r"'version': (\d+)", str(shown["documents"]))
        # A cancelled poll has neither an input nor a failed row, so it has no record to name.
        is_run = self.job.poll and "." not in name and not versions
        view = await self.node.read("execution", name) if is_run else {}
        is_empty = view.get("state") == "CANCELLED"
        if not (is_empty or self._names_record(f"{item.get('record')}: {item['detail']}")):
            self._unnamed.append(item["detail"])
        # The input of a poll has no rows, so the person must check them all.
        self._by_hand.update(map(int, versions or range(len(self.source.changes))))

    async def _dismiss(self, name):
        if "." in name:
            await self.node.act("discard", name, reason="done by hand")
        else:
            await self.node.bulk("repair", {"execution": name}, dismiss=True)

    def _names_record(self, text):
        has_dedup_key_or_file = re.match(r"(version \d+|file \d+\.jsonl):", text)
        return has_dedup_key_or_file or any(str(id_) in text for id_ in self.source.ids)

    def _unapproved(self):
        """Return the records that are rejected, or still lack their decision."""
        large = [one for one in self.source.changes if one["price"] > 1]
        approved = self._decided - {one["id"] for one in large if one["price"] == REJECTED_PRICE}
        return {one["id"] for one in large} - approved

    async def _check_no_repeats(self):
        if self.job.hazard == "approvals":
            await self._open_approvals()
        for name in self.job.writes:
            rows = await self.systems.rows(name, self.node, self.source.ids)
            model.check_no_repeats(name, rows, WRITES[name].counted_by or "id")
            if self.job.hazard == "approvals":
                model.check_rejected(name, rows, self._unapproved())
            if name == "invoice":
                model.check_withdrawn(name, rows, self.source.withdrawn)

    async def _check_targets(self):
        await self._check_no_repeats()
        changes, ids = self.source.changes, self.source.ids
        by_hand = self._by_hand | {
            x["version"] for x in changes if x["id"] in self.source.withdrawn
        }
        if self.job.hazard == "approvals":
            by_hand |= {x["version"] for x in changes if x["price"] == REJECTED_PRICE}
        for name in self.job.writes + ("source",) * (self.job.poll == "unpaid"):
            rows = await self.systems.rows(name, self.node, ids)
            if name == "invoice" and self.job.has_receipts:
                receipts = await self.systems.rows("receipts", self.node, ids)
                model.check_receipts(receipts, rows, changes, by_hand)
            if name == "source":
                paid = [row for row in rows if row["paid"]]
                model.check_effects("paid", paid, changes, by_hand, key="id")
            elif key := WRITES[name].counted_by:
                model.check_effects(name, rows, changes, by_hand, key=key)
            else:
                model.check_states(name, rows, changes, by_hand)


@cache
def _limits(batch_rows):
    # Waits leave the worker, so that they take no real time. A trigger is never throttled,
    # because executions stand still while it runs.
    return Limits(batch_rows=batch_rows, wait_in_worker_ms_max=1, trigger_batches_max=100)


@contextlib.asynccontextmanager
async def player_of(job):
    with (
        TemporaryDirectory() as folder,
        (extensions if job.has_extensions else plug_ins).installed(),
        mock.patch.object(write_guard, "_PAUSES_S", (0,)),
    ):
        cluster = Cluster(Path(folder), _limits(job.batch_rows))
        async with open_systems(Path(folder), job) as systems, contextlib.AsyncExitStack() as stack:
            await cluster.start()
            stack.push_async_callback(cluster.stop)
            with mock.patch.object(
                attempt_start, "start_clock", return_value=lambda: cluster.node.node.at_ms
            ):
                yield Player(job, cluster, systems)


async def check(job):
    """Return the first wrong result of a job's history, or None. Its first word is its kind."""
    async with player_of(job) as player:
        try:
            for event in (("redeploy", 0), *job.events, ("finish", 0)):
                await player.play(*event)
        except AssertionError as error:
            return str(error)
        except MoleculeError as error:
            return f"refused: {event[0]}: {error}"
        finally:
            questions.count(has_asked=bool(player.questions), has_keys=job.has_keys)
    return None


async def report(job, problem):
    """Remove the events and settings that a failure does not need, and describe the rest."""

    async def simplify(**fields):
        nonlocal job, problem
        simpler = replace(job, **fields)
        if simpler != job and is_well_defined(simpler) and simpler.has_keys >= job.has_keys:
            remaining = await check(simpler) or ""
            if remaining.partition(":")[0] == problem.partition(":")[0]:
                job, problem = simpler, remaining

    for at in reversed(range(len(job.events))):
        await simplify(events=job.events[:at] + job.events[at + 1 :])
    for name in job.writes:
        await simplify(writes=(name,))
    plain = Job(job.feed, job.writes, job.poll, seed=job.seed)
    for name, default in vars(replace(plain, hazard=job.hazard, omitted=job.omitted)).items():
        await simplify(**{name: default})
    return f"{problem}\n  {job}\n"
