"""Draw a process and its rows from a seed."""

import random
import zlib
from dataclasses import dataclass, replace
from functools import cache
from itertools import count

from tests.fakes import target
from tests.generated.reference.expressions import ABSENT, CONDITIONS, VALUES, Unspecified, present
from tests.generated.reference.process import expected_outcome
from tests.generated.reference.steps import WRITES

registry = cache(target.registry)
ON_ERROR = ("fail", "fail_document", "dead_letter", "drop", "continue")
TYPES = {"price": "numeric(38,3)", "at": "timestamptz(9)", "blob": "bytea"}
TIMES = ("2024-02-29T23:59:59.123456789+05:30", "0001-01-01T00:00:00Z", "2026-01-01T12:00:00Z")
_ROW_COUNTS = (0, 1, 15, *(2, 3, 3, 4, 4, 5, 8) * 3)
_DEPTH_MAX = 3


@dataclass(frozen=True)
class Case:
    """A process and its rows. A `call` holds the called steps in its field `steps`."""

    seed: int
    steps: list
    rows: list
    is_read: bool = True
    """Whether a step reads the rows, which are otherwise the execution's input."""
    is_modelled: bool = True

    @property
    def process(self):
        read = {"id": "src", "type": "target.source"}
        return [read, *self.steps] if self.is_read else self.steps

    def expected(self):
        if not self.is_read:
            return expected_outcome(self.steps, self.rows)
        read = {"id": "src", "type": "target.rows", "of": "rows"}
        return expected_outcome([read, *self.steps], [{"rows": self.rows}])


class Draw(random.Random):
    """The random choices of one case."""

    def start(self, without):
        self._ids, self._enclosing = count(1), []
        self._integers = [2**53 + 1, -(2**63), 1] if self.random() < 0.15 else [1]
        self._without = without
        self._odd_share = self.choice([0, 0.1, 0.2, 0.3])
        # Each case favours a few steps, so that rare ones also meet each other.
        self._weights = {kind: STEPS[kind][0] * self.pick(1, 1, 1, 1, 8) for kind in _registered()}

    def pick(self, *options):
        return self.choice(options)

    def maybe(self, share=0.5, **fields):
        return fields if self.random() < share else {}

    def condition(self):
        return self.choice([*CONDITIONS, *["n > 1", "id % 5 != 1", "id % 2 = 0"] * 3])

    def value(self):
        return self.choice([text for text in VALUES if text not in self._without])

    def fields(self):
        return {"id": "id", "k": "k", "n": self.pick("n", "n * 2"), "v": self.value()}

    def output(self):
        return self.maybe(0.3, output=self.pick({"into": "out"}, {"property": "q"}, "keep"))

    def _cell(self, usual, odd):
        return self.choice(odd if self.random() < self._odd_share else usual)

    def line(self, number):
        return present(
            {
                "id": number,
                "k": self._cell("aabbé", ["c", "c", None, ABSENT]),
                "n": self._cell(range(5), ["x", None, ABSENT]),
                "price": self._cell(["1.50", "-0.01", "12345678901234567890.123"], ["x", ABSENT]),
                "refused": self._cell([False], [True]),
            }
        )

    def row(self, number):
        fields = {
            "at": self._cell(TIMES, [None]),
            "note": self._cell(["", "c0ffee", '€\n"', None], [ABSENT]),
            "blob": self._cell([b"\xff\x00", zlib.compress(b"a")], [b"", None, ABSENT]),
            "big": self._cell(self._integers, [0.1, True, {"a": None}]),
            "lines": [self.line(number + at) for at in range(self.pick(0, 1, 1, 2, 3))],
        }
        return self.line(number) | present(fields)

    def steps(self, most=2):
        steps = []
        for _ in range(self.randint(1, most)):
            kinds = [kind for kind in _registered() if self._fits(kind)]
            (kind,) = self.choices(kinds, [self._weights[kind] for kind in kinds])
            steps += self._combined() if kind == "combine" else [self.step(kind)]
        return steps + ([self.step(self.choice(WRITES))] if self.random() < 0.4 else [])

    def _fits(self, kind):
        if kind == "return":
            return self._enclosing[-1:] == ["call"]
        if kind in self._without or (kind == "guard" and kind in self._enclosing):
            return False
        return kind not in _BLOCKS or self.random() * _DEPTH_MAX > len(self._enclosing)

    def _named(self, kind, **fields):
        return {"id": f"s{next(self._ids):02}", "type": kind, **fields}

    def _combined(self):
        """Return a `combine`, a write of its arrays, and a step that makes them objects again."""
        return [
            self._named("combine", **STEPS["combine"][1](self)),
            self._named("target.put"),
            self._named("map", to={"id": "$[0].id", "k": "'a'", "n": "$count($)"}),
        ]

    def step(self, kind):
        step = self._named(kind)
        self._enclosing.append(kind)
        step |= STEPS[kind][1](self)
        self._enclosing.pop()
        # This takes no random number, so the seeds of found cases keep their other steps.
        if kind == "target.rows" and int(step["id"][1:]) % 3 == 0:
            step["type"] = "target.report"
            del step["of"]
        step |= self.maybe(
            0.9 if kind in ("raise", "stop", "return") else 0.2, when=self.condition()
        )
        return step | self.maybe(0.3 if kind in _BLOCKS else 0.6, on_error=self.choice(ON_ERROR))


def _data(source, **settings):
    return 0.4, lambda _: {"from": source, **settings, "output": {"into": "out"}}


def _write(draw):
    body = draw.maybe(0.25, body=draw.pick("id", "id % 3"))
    return body | draw.maybe(0.1, output={"into": "out"})


def _branch(draw):
    result = draw.pick({}, {"take": draw.pick("a", "b")}, {"into": "out"})
    return {"paths": {"a": draw.steps(), "b": draw.steps(1)}, **result}


def _try(draw):
    catches = [{"errors": ["NO"], "steps": draw.steps(1)}, {"steps": draw.steps(1)}]
    return {
        "body": draw.steps(3),
        "catch": draw.pick(catches, catches[:1], catches[1:], catches[1:]),
        **draw.maybe(each=True),
        **draw.maybe(0.2, **{"finally": draw.steps(1)}),
    }


def _foreach(draw):
    options = draw.maybe(0.7, size=draw.pick(2, 3, 8)) | draw.maybe(0.2, concurrency=3)
    return {"steps": draw.steps(), **options, **draw.maybe(0.1, pass_output=False)}


def _route(draw):
    paths = {name: {"if": draw.condition(), "steps": draw.steps(1)} for name in "ab"}
    return {"paths": paths, **draw.maybe(default=draw.steps(1))}


def _join(draw):
    table = {"table": "names", "set": {"name": "name"}}
    others = {"others": "id % 2 = 0", "rows": "all", "set": {"n": "$count($)"}}
    return {"by": "k", "missing": draw.pick("fail", "keep", "drop"), **draw.pick(table, others)}


def _sort(draw):
    by = draw.pick("k", "n", "at", "id", "id % 3")
    return {"by": [{"by": by, "order": draw.pick("ascending", "descending")}]}


_SCHEMA = {"type": "object", "required": ["n"], "properties": {"n": {"type": "integer"}}}
_LOOKUP = {"table": "names", "by": "k", "set": {"name": "name"}}
_GROUPING = {"by": {"k": "k"}, "count": "n", "min": {"id": "id"}}
_BLOCKS = {
    "decision": (
        5,
        lambda d: {"if": d.condition(), "then": d.steps()} | d.maybe(**{"else": d.steps()}),
    ),
    "route": (2, _route),
    "validate": (2, lambda d: {"schema": _SCHEMA} | d.maybe(0.7, rejected=d.steps(1))),
    "try": (6, _try),
    "foreach": (3, _foreach),
    "branch": (2, _branch),
    "parallel": (2, _branch),
    "call": (3, lambda d: {"steps": d.steps(3)} | d.maybe(0.3, into="out")),
    "guard": (0.5, lambda d: {"name": "g", "concurrency": 2, "body": d.steps()}),
    "repeat": (1, lambda d: {"until": "$execution.round = 2", "max": 2, "steps": d.steps(1)}),
}
STEPS = {
    **_BLOCKS,
    "map": (10, lambda d: {"to": d.fields()} | d.maybe(0.7, merge=True) | d.output()),
    "set": (3, lambda d: {"set": {"p": d.pick("k", "k", "n * 2", "'a'")}}),
    "message": (1, lambda d: {"value": {"id": "${id}", "k": "${k}", "n": "${n}"}} | d.output()),
    "lookup": (2, lambda d: _LOOKUP | d.maybe(missing="keep")),
    "filter": (4, lambda d: {"if": d.condition()}),
    "split": (3, lambda d: {"path": "$list(lines)"} | d.output()),
    "log": (1, lambda _: {"message": "seen"}),
    "wait": (0.3, lambda _: {"for": "1m"}),
    "stop": (1, lambda _: {}),
    "return": (10, lambda _: {}),
    "raise": (3, lambda _: {"code": "NO"}),
    "script": (0.2, lambda _: {"code": "return document['n'] + 1", "output": {"into": "out"}}),
    "dedup": (1, lambda d: {"key": d.pick("k", "id"), "scope": d.pick("a", "b")}),
    "table.put": (0.5, lambda _: {"table": "t", "key": "k", "value": "${id}"}),
    "table.get": (0.5, lambda _: {"table": "t", "key": "k", "output": {"into": "out"}}),
    "table.delete": (0.2, lambda _: {"table": "t", "key": "k"}),
    "sql.transform": (0.01, lambda _: {"statement": "SELECT id FROM documents ORDER BY id DESC"}),
    "variable.set": (1.5, lambda _: {"set": {"total": "$variables.total + 1"}}),
    "cache.add": (1, lambda _: {"cache": "c", "indexes": {"i": "id"}}),
    "cache.find": (
        1,
        lambda _: {"cache": "c", "index": "i", "key": "id", "output": {"into": "out"}},
    ),
    "cache.clear": (0.3, lambda _: {"cache": "c"}),
    "data.hash": _data("blob"),
    "data.encode": _data("blob", **{"as": "base64"}),
    "data.decode": _data("note", **{"as": "hex"}),
    "data.compress": _data("blob", **{"as": "zlib"}),
    "data.decompress": _data("blob", **{"as": "zlib"}),
    "data.charset": _data("note", write="iso-8859-1"),
    "data.replace": _data("k", texts={"a": "aa"}),
    "sort": (3, _sort),
    "distinct": (1.5, lambda d: {"key": d.pick("k", "n", "id")}),
    "aggregate": (1.5, lambda d: _GROUPING | d.maybe(sum={"price": "price"})),
    "combine": (1.5, lambda d: d.maybe(by="k") | d.maybe(size=d.pick(2, 3))),
    "running_total": (1, lambda d: {"into": "sum"} | d.maybe(of="id") | d.maybe(by="id % 3")),
    "join": (1.5, _join),
    "assert": (1.5, lambda d: d.pick({"that": d.condition()}, {"together": "$count($) > 2"})),
    "target.rows": (4, lambda d: {"of": "$list(lines)"} | d.output()),
    **dict.fromkeys(WRITES, (1.5, _write)),
}
"""The weight of each step type, and the function that draws its settings."""


@cache
def _registered():
    return sorted(registry().steps.keys() & STEPS.keys())


def generate(seed, without=(), *, is_modelled=True):
    """Return the first case of this seed for which the model specifies one outcome."""
    draw = Draw(seed)
    while True:
        draw.start(without)
        rows = [draw.row(number) for number in range(draw.pick(*_ROW_COUNTS))]
        case = Case(seed, draw.steps(3), rows, is_read=not rows or draw.random() < 0.9)
        if not is_modelled:
            return replace(case, is_modelled=False)
        try:
            case.expected()
        except Unspecified:
            continue
        return case
