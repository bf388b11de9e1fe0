"""`once_per` is validated, and a process that can read a record twice is asked for it."""

import pytest

from molecule.config import Limits
from molecule.definition.authoring.lint import lint
from tests.adapters.node.deployment_site import REGISTRY
from tests.fakes.billing import MARK, READ, post

KEY = "once_per: {payment: id}"


def findings(*steps):
    head = "molecule: 2\nprocess: job\ntrigger: {type: manual}\n"
    files = {
        "processes/job.yaml": f"{head}steps: [{', '.join(steps)}]",
        "connections/db.yaml": "{connection: db, connector: sql}",
        "connections/bank.yaml": "{connection: bank, connector: http}",
    }
    result = lint({path: text.encode() for path, text in files.items()}, REGISTRY, Limits())
    advice = [one.what for one in (*result.warnings, *result.suggestions) if "once_per" in one.hint]
    return " ".join([*(one.what for one in result.faults), *advice])


@pytest.mark.parametrize(
    ("steps", "message"),
    [
        ([post(more="once_per: id")], "exactly one name"),
        ([post(more="once_per: {a: id, b: n}")], "exactly one name"),
        ([post(more="once_for: 1d")], "requires `once_per`"),
        ([post(more=f"{KEY}, effect: idempotent")], "requires effect once"),
        ([READ, post(), MARK], "the step 'read' can read a record again"),
        ([READ[:-1] + ", cursor: n}", post()], "the cursor brings that row to this step again"),
    ],
)
def test_a_missing_or_invalid_key_is_reported(steps, message):
    assert message in findings(*steps)


@pytest.mark.parametrize(
    "steps", [[post()], [READ, post(more=KEY)], [READ, "{id: new, type: diff, by: id}", post()]]
)
def test_other_processes_are_not_asked(steps):
    assert not findings(*steps)
