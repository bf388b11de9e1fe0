"""Read the balance and the record journal of in-memory executions."""

from dataclasses import asdict
from types import SimpleNamespace

from molecule.data.record_journal.journal import key_digest
from molecule.data.record_journal.journeys import journeys
from molecule.engine.interpreter import Interpreter
from molecule.engine.protocol.instructions import Commit, Finish
from molecule.model.records.balance import balance_of


def observe(monkeypatch):
    """Return a run that collects the reports of the executions which a worker runs from now on."""
    seen = SimpleNamespace(name="e1", finishes=[], kept=SimpleNamespace(journal=[]))
    handle = Interpreter.handle

    def observed(self, event):
        instructions = handle(self, event)
        for item in instructions:
            if isinstance(item, Commit | Finish):
                seen.kept.journal += (("e1", part) for part in item.journal)
                seen.finishes.append(item)
        return instructions

    monkeypatch.setattr(Interpreter, "handle", observed)
    return seen


def balance(run):
    finish = run.finishes[-1]
    return balance_of(finish.tally, finish.state)


def totals(run):
    """Return the totals that are not zero."""
    return {name: count for name, count in asdict(balance(run).totals).items() if count}


def trace(value, *runs, name="row"):
    """Return the journeys of a key, from only those parts that the cluster would read."""
    digest = key_digest(name, str(value))
    parts = (pair for run in runs for pair in run.kept.journal)
    needed = [
        (owner, part.content) for owner, part in parts if not part.keys or digest in part.keys
    ]
    return journeys(needed, digest)


def outcomes(values, *runs):
    """Return the outcomes of the records with these keys."""
    states = {run.name: run.finishes[-1].state for run in runs}
    return [one.outcome(states) for value in values for one in trace(value, *runs)]
