"""A job and its history, and the process files that express the job."""

from dataclasses import dataclass, field, fields

from tests.generated.operator.records import catalog
from tests.generated.operator.records.catalog import FEEDS, WRITES


@dataclass(frozen=True)
class Job:
    feed: str
    writes: tuple
    poll: str = ""
    """How the process reads its own source. If empty, the feed brings the rows."""
    changes: str = "updates"
    """`updates`, `deletes` as well, `partial` updates, or only `new` records."""
    has_dedup: bool = False
    has_transactions: bool = field(default=False, kw_only=True)
    has_mapping: bool = False
    on_error: str = ""
    """The setting of every write. If empty, the writes have none."""
    block: str = ""
    neutral: tuple = ()
    """The steps that should not matter, each with the number of the write that it precedes.

    Those with the number -1 precede the read.
    """
    options: dict = field(default_factory=dict)
    batch_rows: int = 1000
    seed: int = 0
    """Chooses the interleaving."""
    events: tuple = ()
    hazard: str = ""
    has_verify: bool = False
    has_receipts: bool = False
    """Whether a later step stores the response to `invoice`."""
    has_plug_ins: bool = False
    has_extensions: bool = False
    """Whether every connector comes from an installed distribution."""
    omitted: tuple = ()
    """The settings that the process lacks although its history needs them."""

    def __repr__(self):
        values = ((one, getattr(self, one.name)) for one in fields(self))
        shown = (f"{one.name}={value!r}" for one, value in values if value and value != one.default)
        return f"Job({', '.join(shown)})"

    @property
    def trigger(self):
        return FEEDS[self.feed].trigger

    @property
    def has_keys(self):
        """Whether every write has a key, of its own or from `dedup` or `diff`."""
        inherits = self.has_dedup or self.poll in ("dedup", "diff")
        return inherits or not {"pay", "ledger", "customers"}.intersection(self.writes)

    @property
    def has_effects(self):
        return any(WRITES[name].counted_by for name in self.writes)

    @property
    def relies_on_mark(self):
        """Whether only the mark in the source keeps the next run from paying again."""
        return self.poll == "unpaid" and not self.has_keys

    def processes(self, revision=0, *, is_mistaken=False):
        steps = self._neutral_steps(-1)
        steps += [*catalog.POLLS.get(self.poll, ()), *[catalog.DEDUP] * self.has_dedup]
        if self.hazard == "approvals" and self.trigger["type"] == "sql.watch":
            # A resent change has a new row number, and a changed request is a new question.
            steps.append(catalog.NEUTRAL_STEPS["map"] | {"id": "change"})
        if self.has_mapping:
            mapping = {name: name for name in catalog.FIELDS}
            mapping["price"] += " + 1000" * is_mistaken
            steps.append({"id": "mapping", "type": "map", "to": mapping})
        steps += self._neutral_steps(0)
        steps += [{"id": "present", "type": "present"}] * self.has_plug_ins
        body = self._body()
        if self.block == "branch" and body[-1]["id"] in ("extra-get", "extra-lookup"):
            # A deployment refuses a path whose last step looks up a value for nothing.
            body.append(catalog.NEUTRAL_STEPS["log"] | {"id": "last"})
        steps += [{"id": "block"} | catalog.BLOCKS[self.block](body)] if self.block else body
        job = {"process": "job", "trigger": self.trigger, "options": self.options, "steps": steps}
        if self.poll == "bookmark":
            job["variables"] = {"last": {"initial": -1, "persist": True}}
        processes = [job | {"description": f"revision {revision}"}]
        if self.block.startswith(("call", "dispatch")):
            trigger = {"type": "called" if self.block == "call" else "manual"}
            processes.append({"process": "child", "trigger": trigger, "steps": body})
        if self.hazard == "second_writer":
            processes.append({"process": "other", "steps": body})
        if self.feed == "queue":
            put = {"id": "put", "type": "queue.put", "queue": "changes", "key": "$string(id)"}
            processes.append({"process": "producer", "steps": [put]})
        return [{"molecule": 2} | one for one in processes]

    def _body(self):
        steps = [catalog.APPROVAL] * (self.hazard == "approvals")
        for number, name in enumerate(self.writes):
            write = WRITES[name]
            own = [self._equipped(name, step) for step in write.steps]
            if self.changes == "deletes" and write.delete:
                own = [write.delete | {"when": "gone = 1"}, own[0] | {"when": "gone = 0"}]
            # A neutral `map` would remove the response, so the receipt precedes it.
            receipt = [catalog.RECEIPT] * (self.has_receipts and name == "invoice")
            steps += [*map(self._with_handling, own), *receipt, *self._neutral_steps(number + 1)]
        return steps + [catalog.MARK] * (self.poll == "unpaid")

    def _equipped(self, name, step):
        """Return a step of a write, with the settings that the job's changes or hazard need."""
        if step["type"] == "decision":
            return step | {"else": [self._equipped(name, one) for one in step["else"]]}
        if self.changes == "partial" and step["type"] == "sql.upsert":
            step = step | {"partial": True}
        if self.hazard == "second_writer":
            if step["type"] == "sql.upsert":
                step = step | {"values": {one: one for one in catalog.FIELDS[:4]}}
            has_version = "source_version" not in self.omitted
            return step | ({"source_version": "version"} if has_version else {})
        if step.get("method") != "POST":
            return step
        if self.has_verify:
            step = step | {"verify": catalog.verify(name)}
        if self.has_receipts and name == "invoice":
            step = step | {"output": {"into": "sent"}}
            if self.has_verify and "verify.result" not in self.omitted:
                step["verify"] |= {"result": "body"}
        if self.has_plug_ins:
            step = {key: step[key] for key in step if key not in ("method", "path", "body")}
            step |= {"type": "desk.create", "connection": "desk", "target": name}
            step["key"] = WRITES[name].counted_by or "id"
        return step

    def _with_handling(self, step):
        if step["type"] == "decision":
            paths = {path: list(map(self._with_handling, step[path])) for path in ("then", "else")}
            return step | paths
        if "connection" not in step:
            return step
        if self.has_transactions and step.get("exactly_once"):
            outer = {name: step[name] for name in ("id", "when", "exactly_once") if name in step}
            inner = {name: value for name, value in step.items() if name not in outer}
            block = {"type": "transaction", "connection": step["connection"]}
            step = outer | block | {"steps": [inner | {"id": f"{step['id']}-row"}]}
        return step | ({"on_error": self.on_error} if self.on_error else {})

    def _neutral_steps(self, position):
        names = [name for name, at in self.neutral if at == position]
        steps = catalog.NEUTRAL_STEPS | catalog.TRIGGER_READERS
        return [steps[name] | {"id": f"extra-{name}"} for name in names]
