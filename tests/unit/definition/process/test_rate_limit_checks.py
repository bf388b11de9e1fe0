"""A step that sends several requests per call cannot be used with a rate limit."""

import pytest

from molecule.definition.package import build
from tests.unit.definition.builders import REGISTRY, format_findings

STEP = "{id: all, type: http.paginate, connection: d, effect: once}"


@pytest.mark.parametrize("steps", [STEP, f"{{id: each, type: foreach, steps: [{STEP}]}}"])
@pytest.mark.parametrize(
    ("gate", "faults"),
    [
        ("rate: {limit: 5, per: 1s}", 1),
        ("breaker: {failures: 3, within: 60s, open: 2s}", 0),
    ],
)
def test_pages_in_one_call_are_refused_behind_a_rate(steps: str, gate: str, faults: int) -> None:
    files = {
        "processes/a.yaml": f"molecule: 2\nprocess: a\nsteps: [{steps}]\n",
        "connections/d.yaml": f"connection: d\nconnector: http\n{gate}\n",
        "environments/dev.yaml": "environment: dev\nconnections: {d: {base_url: 'http://d'}}\n",
    }
    encoded = {path: text.encode() for path, text in files.items()}
    found = format_findings(build(encoded, "dev", REGISTRY).findings)
    assert len(found) == faults, found
    assert all("sends several requests per call, so the `rate` of" in each for each in found)
