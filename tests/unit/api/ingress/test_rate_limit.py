"""Requests that come too fast to a listener: counted by address and in all, and refused."""

import httpx2
import pytest

from molecule.api.ingress.rate_limit import ListenerRateLimiter
from molecule.api.ingress.route_table import ListenerRoute
from molecule.model.errors import Overloaded
from tests.fakes.gateway_service import FakeGatewayService
from tests.unit.api.ingress.test_handler import a_listener


def a_route(**rate: int) -> ListenerRoute:
    return ListenerRoute(**a_listener(rate_per_ms=1_000, **rate))


def let_in(
    paces: ListenerRateLimiter, route: ListenerRoute, addresses: list[str], now_s: float = 0.0
) -> list[bool]:
    """Whether each of these callers may come, one behind the other."""
    found = []
    for address in addresses:
        try:
            paces.check(route, address, now_s=now_s)
            found.append(True)
        except Overloaded:
            found.append(False)
    return found


def test_an_address_over_its_rate_does_not_use_up_the_rate_of_others() -> None:
    paces, route = ListenerRateLimiter(100), a_route(rate_limit=5, rate_each=2)
    assert let_in(paces, route, ["10.0.0.1"] * 4) == [True, True, False, False]
    assert let_in(paces, route, ["10.0.0.2", "10.0.0.3", "10.0.0.4"]) == [True] * 3
    assert let_in(paces, route, ["10.0.0.5"]) == [False], "five in all"


def test_time_gives_permits_back_and_the_refusal_says_when() -> None:
    paces, route = ListenerRateLimiter(100), a_route(rate_each=4)
    assert let_in(paces, route, ["10.0.0.1"] * 4, now_s=7.0) == [True] * 4
    with pytest.raises(Overloaded) as raised:
        paces.check(route, "10.0.0.1", now_s=7.1)
    after_ms = raised.value.facts["retry_after_ms"]
    assert after_ms == 150
    assert let_in(paces, route, ["10.0.0.1"] * 2, now_s=7.1 + 0.15) == [True, False]
    assert let_in(paces, route, ["10.0.0.1"] * 5, now_s=60) == [True] * 4 + [False]


def test_addresses_of_one_ipv6_network_count_as_one_caller() -> None:
    paces, route = ListenerRateLimiter(100), a_route(rate_each=1)
    addresses = ["2001:db8::1", "2001:db8::2", "2001:db8:0:1::1", "::ffff:10.0.0.1", "10.0.0.1"]
    assert let_in(paces, route, addresses) == [True, False, True, True, False]


def test_many_addresses_fill_no_memory_and_the_sum_still_holds() -> None:
    paces, route = ListenerRateLimiter(10), a_route(rate_each=1, rate_limit=1_000)
    many = [f"10.0.{number // 250}.{number % 250}" for number in range(1_001)]
    assert let_in(paces, route, many) == [True] * 1_000 + [False]
    assert len(paces._paid_until_s) <= 10


async def test_the_caller_hears_429_and_when_to_come_back(
    http: httpx2.AsyncClient, node_client: FakeGatewayService
) -> None:
    node_client.resources["listeners"] = {"items": [a_listener(rate_per_ms=60_000, rate_each=1)]}
    answers = [await http.post("/in/dev/orders/7", json=1) for _ in range(2)]
    assert [answer.status_code for answer in answers] == [200, 429]
    assert 0 < int(answers[1].headers["retry-after"]) <= 60
    assert answers[1].json()["retryable"]
