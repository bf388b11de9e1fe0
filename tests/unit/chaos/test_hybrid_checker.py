"""The checker of hybrid runs passes valid evidence, and reports each violation planted in it."""

import asyncio
from dataclasses import replace
from types import SimpleNamespace

import pytest

from chaos.checks.hybrid import Accepted, AgeSample, Effect, Evidence, Injection, gaps, violations
from chaos.hybrid.load import Load

HOUR_MS = 3_600_000
SAMPLE = AgeSample("east", 28_000, 28_100, 9_000, ((18_000, 10_050),), (12_000,))


@pytest.fixture
def evidence():
    """Return a valid run in which `east` is cut off from second 20 to second 30."""
    return Evidence(
        started_at_ms=0,
        streams=["events", "local-east"],
        accepted=[
            Accepted("a1", "events", 1_000, "a"),
            Accepted("b1", "events", 2_000, "b"),
            Accepted("a2", "events", 3_000, "a"),
            Accepted("during", "local-east", 21_000),
            Accepted("final", "local-east", 40_000),
        ],
        effects=[
            Effect("b1", 4_000),
            Effect("a1", 5_000),
            Effect("a2", 6_000),
            Effect("during", 22_000),
            Effect("final", 41_000, "effect_2"),
        ],
        ages=[SAMPLE],
        injections=[Injection("reset", "east", 20_000, 30_000, is_cut=True, observed="offline")],
        deployments=2,
        final_submissions={"east": "final"},
    )


def test_a_valid_run_passes(evidence):
    assert (violations(evidence), gaps(evidence)) == ([], [])


@pytest.mark.parametrize(
    ("position", "effects", "expected"),
    [
        (1, [], "lost: a1"),
        (2, [Effect("a2", 6_000), Effect("a1", 7_000)], "doubled: a1"),
        (0, [Effect("a2", 3_500), Effect("b1", 4_000)], "reordered: a2 overtook a1"),
        (3, [Effect("during", 31_000)], "stalled: east"),
        (4, [Effect("final", 41_000, "effect_1")], "not converged: east"),
    ],
)
def test_wrong_effects_are_violations(evidence, position, effects, expected):
    evidence.effects[position : position + 1] = effects
    assert violations(evidence)[-1].startswith(expected)


@pytest.mark.parametrize(
    "wrong",
    [
        {"report_age_ms": 0},
        {"report_age_ms": HOUR_MS},
        {"executions": ((18_000, 0),)},
        {"executions": ((18_000, HOUR_MS),)},
        {"other_ages_ms": (HOUR_MS,)},
    ],
)
def test_a_wrong_age_is_a_violation(evidence, wrong):
    evidence.ages = [replace(SAMPLE, **wrong)]
    (violation,) = violations(evidence)
    assert violation.startswith("wrong age")


def test_an_error_of_the_run_is_a_violation(evidence):
    evidence.errors.append("the link stayed down")
    assert violations(evidence) == ["the link stayed down"]


def test_a_run_that_shows_too_little_is_inconclusive(evidence):
    evidence.streams.append("requests")
    evidence.ages.clear()
    evidence.injections.append(Injection("kill_hub_leader", "hub", 31_000, 35_000))
    assert gaps(evidence) == [
        "requests had no accepted work",
        "the hub never showed the age of an execution",
        "no age was sampled during reset at east",
        "kill_hub_leader at hub had no observed effect",
    ]


async def test_overlapping_deployments_commit_in_the_order_that_the_checker_expects():
    committed, released = [], asyncio.Event()

    class SlowFirstApply(Load):
        async def request(self, *_, json, params):
            if evidence.deployments == 1:
                asyncio.get_running_loop().call_soon(released.set)
                await released.wait()
            committed.append(json["files"]["processes/local.yaml"])

    hybrid, evidence = SimpleNamespace(hub=None, sites={}), Evidence(0)
    load = SlowFirstApply(hybrid, evidence, target_url="", skews_ms={}, seed=1)
    await asyncio.gather(load.deploy(), load.deploy())
    assert evidence.deployments == 2
    assert "effect_2" in committed[-1]
