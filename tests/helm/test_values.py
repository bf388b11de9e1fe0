"""Every value in the chart's README table has a description."""

import pytest

from tools.chart_values import FILE, documented


def test_each_value_is_told_once_with_its_default() -> None:
    found = {path: default for path, default, _ in documented(FILE.read_text())}
    assert found["voters.replicas"] == 3
    assert found["voters.resources.limits"] == {"memory": "4Gi"}
    assert list(found["ingress.annotations"]) == ["nginx.ingress.kubernetes.io/backend-protocol"]


def test_a_value_without_a_comment_is_refused() -> None:
    with pytest.raises(ValueError, match=r"image\.tag has no comment"):
        documented("image:\n  # Where it is.\n  repository: x\n  tag: 1\n")
