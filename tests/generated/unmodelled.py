"""Add settings for which the model has no rule. Such a case must only agree with itself."""

import random
from dataclasses import replace
from itertools import count

from tests.generated.cases import generate
from tests.generated.comparison import ONCE, InvalidCase, build
from tests.generated.reference.ordering import all_steps
from tests.generated.reference.steps import WRITES


def _variants(step):
    undo = [{"id": f"u{step['id']}", "type": "target.put"}]
    by_type = {
        "try": [{"retries": 1}],
        "repeat": [{"input": "previous"}, {"input": "previous", "until": "id % 2 = 0"}],
        "return": [{"copy": True}],
        "stop": [{"what": "process"}, {"type": "return"}, {"type": "return", "copy": True}],
        "target.rows": [{"when_empty": "pass"}, {"when_empty": "fail"}],
        "target.report": [{"when_empty": "pass"}, {"when_empty": "run"}],
        "dedup": [{"duplicate": "report", "output": {"into": "out"}}],
        **dict.fromkeys(ONCE, ({"undo": undo},)),
    }
    return by_type.get(step["type"], [{"when_empty": "run"}, {}, {}])


def generate_unmodelled(seed, without=()):
    """Return a valid case without concurrency, whose outcome is therefore always the same."""
    chance = random.Random(seed)
    for attempt in count():
        case = generate(f"{seed}/{attempt}", (*without, "parallel"), is_modelled=False)
        for step in all_steps(case.steps):
            if step["type"] == "foreach":
                step.pop("concurrency", None)
            if step["type"] in WRITES:
                step.pop("body", None)  # It has no value for the document of `when_empty`.
            if chance.random() < 0.6:
                step.update(chance.choice(_variants(step)))
        try:
            build(case)
        except InvalidCase:
            continue
        return replace(case, seed=seed)
    raise AssertionError
