"""Each conformance rule accepts right behaviour, and names what is wrong with any other."""

import pytest

from molecule.component.triggering import Stamp, TriggerSubmission
from molecule.sdk import ErrorClass, Reply, StepError
from molecule.sdk import testing as kit
from tests.components.builders import REGISTRY


async def fail(error_class, code, message="quota exceeded"):
    raise StepError(message, error_class=error_class, error_code=code)


async def succeed():
    return Reply()


def context_with(*keys):
    cluster = kit.FakeCluster()
    for number, key in enumerate(keys):
        documents = (kit.make_document(number),)
        cluster.take([TriggerSubmission(documents, str(number), Stamp(key))], None)
    return kit.FakeTriggerContext(cluster, None)


class TestAdapter(kit.Conformance):
    not_applicable = {"gap": "The source keeps everything."}

    @pytest.mark.parametrize("error_class", [ErrorClass.DATA, ErrorClass.LIMIT])
    async def refusal(self, error_class):
        yield kit.Refusal(fail(error_class, "too_large"), "quota")

    async def duplicate(self):
        context = context_with("")
        await context.submit(list(context.cluster.executions.values()))
        yield kit.Duplicate(context)


@pytest.mark.parametrize(
    ("case", "problem"),
    [
        (lambda: kit.RoundTrip({"key": [b"a"]}, {"key": ["a"]}), "arrived as 'a'"),
        (lambda: kit.RoundTrip(2**53 + 1, float(2**53 + 1)), "arrived as"),
        (lambda: kit.Refusal(succeed(), "quota"), "succeeded"),
        (lambda: kit.Refusal(fail(ErrorClass.LIMIT, "bytes_max"), "quota"), "in doubt"),
        (lambda: kit.Refusal(fail(ErrorClass.DATA, "", "failed"), "quota"), "omits the reason"),
        (lambda: kit.Refusal(fail(ErrorClass.DATA, "", "x: on_error: continue"), "x"), "hide"),
        (lambda: kit.Gap(context_with(), "3 to 9"), "no gap"),
        (lambda: kit.Duplicate(context_with("")), "without a report"),
        (lambda: kit.Order(context_with("", "").cluster, [0, 1]), "overtake"),
        (lambda: kit.Order(context_with("a", "a").cluster, [1, 0]), "submitted as"),
        (lambda: kit.RejectedLogin(fail(ErrorClass.PERMANENT, "denied")), "`credential`"),
    ],
)
async def test_a_violation_is_found(case, problem):
    with pytest.raises(AssertionError, match=problem):
        await case().check()


def test_rules_without_a_test_or_a_reason_are_listed():
    class Partial(TestAdapter):
        triggers = ("kafka",)

    uncovered = kit.uncovered_rules(REGISTRY.trigger("kafka"), [Partial])
    assert uncovered == ["round_trip", "order", "trigger_login"]
    assert "refusal" in kit.uncovered_rules(REGISTRY.connector("kafka"), [Partial])
