"""Relate the executions that share an origin.

A chain is a sequence of attempts at the same documents. The origin starts the chain of the whole
input, and each redrive starts one for the document of its dead letter.
"""

from collections.abc import Iterable
from typing import NamedTuple


class Attempt(NamedTuple):
    """An execution whose origin is another one."""

    execution: str
    repair_of: str
    """The execution that it repairs; empty if that is unknown, or if a trigger started it."""
    is_redrive: bool
    is_resumed: bool
    begins_at: str
    input_size_bytes: int


class Family:
    """An origin and its later attempts, in order of acceptance."""

    def __init__(self, origin: str, attempts: Iterable[Attempt]) -> None:
        self.origin = origin
        self.attempts: dict[str, Attempt] = {}
        self.chains = {origin: [origin]}
        self._roots, self._numbers = {origin: origin}, {origin: 0}
        self._parents: dict[str, list[str]] = {origin: []}
        """For each chain, the executions from which its documents have or may have come."""
        self._children: dict[str, list[str]] = {}
        """The reverse of `_parents`."""
        for attempt in attempts:
            self.add(attempt)

    def add(self, attempt: Attempt) -> None:
        """Add an attempt that was accepted after all others."""
        name = root = attempt.execution
        parents = [attempt.repair_of if attempt.repair_of in self._roots else self.origin]
        if not attempt.is_redrive:
            if not attempt.repair_of and attempt.begins_at:
                parents = self._redrives_like(attempt) or parents
            # If several redrives look alike, a retry may belong to any, so it supersedes none.
            is_orphan = attempt.begins_at and attempt.repair_of not in ("", *parents)
            root = self._roots[parents[0]] if len(parents) == 1 and not is_orphan else name
        if root not in self._parents:
            self._parents[root] = parents
            for parent in parents:
                self._children.setdefault(parent, []).append(root)
        self.chains.setdefault(root, []).append(name)
        self.attempts[name], self._roots[name] = attempt, root
        self._numbers[name] = len(self._numbers)

    def _redrives_like(self, attempt: Attempt) -> list[str]:
        redrives = (one for one in self.attempts.values() if one.is_redrive)
        same_step = [one for one in redrives if one.begins_at == attempt.begins_at]
        alike = [one for one in same_step if one.input_size_bytes == attempt.input_size_bytes]
        return [one.execution for one in alike or same_step]

    def chain(self, execution: str) -> list[str]:
        """Return the attempts at exactly the documents of an execution, including it."""
        return self.chains.get(self._roots.get(execution, ""), [execution])

    def later(self, execution: str) -> list[str]:
        """Return those that came after it."""
        chain = self.chain(execution)
        return chain[chain.index(execution) + 1 :]

    def is_part(self, execution: str) -> bool:
        """Return whether an execution has only the document of a dead letter."""
        return self.chain(execution)[0] != self.origin

    def within(self, execution: str) -> list[str]:
        """Return its chain, and the redrives that descend from that chain."""
        own, roots = self.chain(execution), set[str]()
        unvisited = list(own)
        while unvisited:
            for root in set(self._children.get(unvisited.pop(), ())) - roots:
                roots.add(root)
                unvisited += self.chains[root]
        chains = (self.chains[root] for root in sorted(roots, key=self._numbers.__getitem__))
        return [*own, *(name for chain in chains for name in chain)]

    def reruns_after(self, execution: str) -> list[str]:
        """Return the later attempts that started again with documents that include its own."""
        names, at = [], execution
        while at:
            chain = self.chain(at)
            names += [one for one in chain[1:] if not self.attempts[one].is_resumed]
            at = next(iter(self._parents.get(chain[0], ())), "")
        number = self._numbers.get(execution, 0)
        return [one for one in names if self._numbers[one] > number]

    def producers(self, execution: str) -> list[str]:
        """Return the attempts through whose steps the stored document of a part has passed."""
        names = []
        while self.is_part(execution):
            execution = self._parents.get(self.chain(execution)[0], [self.origin])[0]
            chain = self.chain(execution)
            for name in reversed(chain[: chain.index(execution) + 1]):
                names.append(name)
                if name == self.origin or not self.attempts[name].is_resumed:
                    break
        return names

    def reader_of(self, execution: str) -> str:
        """Return the attempt that started with the whole input, and led to this execution."""
        while self.is_part(execution):
            execution = self._parents.get(self.chain(execution)[0], [self.origin])[0]
        chain = self.chains[self.origin]
        earlier = reversed(chain[1 : chain.index(execution) + 1])
        return next((one for one in earlier if not self.attempts[one].is_resumed), self.origin)
