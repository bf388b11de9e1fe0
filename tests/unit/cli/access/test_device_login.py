"""`molecule login --oidc` polls at the pace that the provider asks for."""

from unittest.mock import Mock

import pytest

from molecule.cli.access.login import sign_in_with_device_code
from molecule.cli.client.api_client import ApiResponse
from molecule.cli.client.failures import Failure

STARTED = {
    "device_code": "secret",
    "user_code": "ABCD",
    "url": "https://id.example.com/device",
    "expires_in_ms": 20_000,
    "interval_ms": 5_000,
}


def cluster(*states):
    bodies = [STARTED, *({"state": state, "user": "anna"} for state in states)]
    return Mock(request=Mock(side_effect=[ApiResponse(body, 200) for body in bodies]))


def test_polling_slows_down_when_asked():
    pauses = []
    client = cluster("authorization_pending", "slow_down", "signed_in")
    assert sign_in_with_device_code(client, sleep=pauses.append) == {"user": "anna"}
    assert pauses == [5, 5, 10]


def test_polling_ends_when_the_code_expires():
    with pytest.raises(Failure, match="the code expired"):
        sign_in_with_device_code(cluster(*["authorization_pending"] * 4), sleep=lambda _s: None)
