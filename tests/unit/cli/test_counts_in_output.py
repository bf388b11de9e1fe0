"""Counts are worded correctly and appear beside what they count."""

import pytest

from molecule.cli.client.output import pluralize
from molecule.cli.hybrid import deployment, site_output
from molecule.hybrid.monitoring.report_builder import policy_of
from molecule.model.settings.hybrid_settings import SiteSettings


@pytest.mark.parametrize(
    ("count", "noun", "text"),
    [
        (1, "process", "1 process"),
        (5, "process", "5 processes"),
        (2, "retry", "2 retries"),
        (0, "day", "0 days"),
        (2, "batch", "2 batches"),
    ],
)
def test_plurals(count, noun, text):
    assert pluralize(count, noun) == text


def test_the_failures_of_a_rollout_appear_beside_the_failing_process():
    processes = [{"process": "healthy", "failures": 0}, {"process": "broken", "failures": 3}]
    assert deployment._process_rows({"failures": 3, "processes": processes}) == processes


def test_a_site_without_processes_still_gets_a_row():
    assert deployment._process_rows({"failures": 3, "processes": []}) == [{"failures": 3}]


def test_a_site_shows_which_listeners_its_hub_may_call():
    policy = policy_of(SiteSettings(listeners=("prod/order-*", "*"))).model_dump(mode="json")
    assert site_output.policy_fields(policy)["listeners via the hub"] == ["prod/order-*", "*"]
