"""Answer the planner as a person who knows the process, and can see its source and targets."""

import re

from molecule.model.errors import Conflict, NotFound
from tests.generated.operator.plans import INCREMENTAL
from tests.generated.operator.targets import expected

_RUN_AGAIN = "has read the source since|source has changed|run the load, then|or by another run"


class Person:
    def __init__(self, plan, node, source, targets):
        self.plan, self.node, self.source, self.targets = plan, node, source, targets
        self._skipped = []
        self.by_hand = set()
        """The targets that the person has completed without the product."""

    @property
    def _has_unknown_keys(self):
        """Keys cannot be predicted in a long file, after `dedup`, or beside order lines."""
        if self.plan.source == "deduplicated batches":
            return True
        # The writes of an execution are also unknown if it was cancelled and then partly erased.
        if {"cancel", "erase"} <= {event for event, _ in self.plan.events}:
            return True
        is_long = self.plan.source == "watched changes" and self.plan.batch_rows == 2
        return is_long or "lines" in self.plan.writes

    async def repair_everything(self):
        """Repair until nothing is open, and return whether the planner had to ask."""
        has_asked = False
        for _ in range(40):
            try:
                selection = {"process": "job", "state": "FAILED,CANCELLED"}
                items = await self.node.bulk("repair", selection, skip=self._skipped)
            except NotFound:
                return has_asked
            questions = [item for item in items if item["outcome"] != "done"]
            if questions and not any(item.get("execution") for item in items):
                has_asked = True
                await self._answer(questions[0]["item"], questions[0]["detail"])
                await self.node.settle()
        raise AssertionError(f"stuck: {items}")

    async def _answer(self, name, advice):
        source = self.plan.source
        if "could not be read" in advice:
            await self._correct_line(name)
        elif re.search(
            "if the (stored input is|rows are) still owed", advice
        ):  # Each change is paid.
            await self._repair(name, rows="stored")
        elif "--rows current" in advice:  # No generated query selects a period.
            await self._repair(name, rows="current")
        elif self.plan.archive:
            await self._answer_for_archive(name, advice)
        elif source == "watched exports" and "--overwrite" in advice:
            await self.source.deliver()
            await self._repair(name, dismiss=True)
        elif source in INCREMENTAL and "--overwrite" in advice:
            await self._send_current_row(name)
        elif source == "full" and "has read the source since" in advice:
            await self.source.deliver()
            await self._repair(name, dismiss=True)
        elif source == "full" and "--repeat" in advice:
            await self._repair(name, repeat=True)
        elif source == "file" and "--skip" in advice:
            self._complete_by_hand("pay")
            await self._repair(name, skip=[self.plan.path("pay")])
        elif "were erased from the input" in advice:
            added = {"pay", "ledger"}.intersection(self.plan.writes)
            self._complete_by_hand(*added)
            self._skipped = list(map(self.plan.path, added))
            outdated = self._set_keyed_targets(advice) if "may overwrite:" in advice else ()
            await self._repair(name, skip=outdated, repeat=True)
        elif self._has_unknown_keys and "may overwrite:" in advice:
            is_order = "for its whole list: clear" in advice
            await self._repair(name, skip=self._set_keyed_targets(advice), overwrite=is_order)
        elif "for its whole list: clear." in advice:  # Each document is a whole order.
            await self._repair(name, overwrite=True)
        else:
            raise AssertionError(f"no way out for {name}: {advice}")

    async def _answer_for_archive(self, name, advice):
        if re.search(_RUN_AGAIN, advice):
            await self.source.deliver()
            await self._repair(name, dismiss=True)
        elif "--overwrite" in advice:  # A version of a row never changes.
            await self._repair(name, overwrite=True)
        else:
            raise AssertionError(f"no way out for {name}: {advice}")

    def _set_keyed_targets(self, advice):
        """Set the keyed targets by hand, and return the steps to leave out."""
        self._complete_by_hand(*{"mirror", "lines", "children"}.intersection(self.plan.writes))
        return re.search(r"may overwrite: ([^.;]+)", advice)[1].split(", ")

    def _complete_by_hand(self, *names):
        self.by_hand.update(names)
        for name in names:
            rows = expected(name, self.source.changes)
            if name in ("pay", "ledger"):
                rows = set(rows) - set(self.targets.rows(name))
            else:
                self.targets.sql(f"DELETE FROM {name}")
            for row in rows:
                if name == "pay":
                    self.targets.payments.append(row)
                else:
                    self.targets.sql(f"INSERT INTO {name} VALUES {row}")

    async def _correct_line(self, name):
        if self.plan.source == "watched exports":
            await self.source.deliver()
            await self.node.act("discard", name, reason="exported again")
            return
        file = (await self.node.read("deadletter", name))["error"].partition(":")[0]
        row, skipped = self.source.garbled[file], self._skipped
        # The line is a whole order, so its deletion removes no other line's rows.
        fields = {"document": row, "repeat": "lines" in self.plan.writes}
        try:
            await self.node.act("redrive", name, skip=skipped, **fields)
        except Conflict as question:
            if not self._has_unknown_keys or "may overwrite" not in question.message:
                raise
            skipped = [*skipped, *self._set_keyed_targets(question.message)]
            await self.node.act("redrive", name, skip=skipped, **fields)

    async def _send_current_row(self, name):
        is_letter = "." in name
        shown = await self.node.read("deadletter" if is_letter else "documents", name)
        (row,) = shown["documents"]
        value = row["value"]
        value["price"] = dict(change[:2] for change in self.source.changes)[value["id"]]
        if is_letter:
            start = {"from": "in-mirror" if self.plan.block else "remove"}
            await self.node.act("redrive", name, document=value, overwrite=True, **start)
        else:
            edit = {"documents": {row["id"]: value}, "repeat": True, "overwrite": True}
            await self.node.act("retry_edited", name, **edit)

    async def _repair(self, item, skip=(), **options):
        name = (await self.node.read("deadletter", item))["execution"] if "." in item else item
        await self.node.bulk("repair", {"execution": name}, skip=[*skip, *self._skipped], **options)
