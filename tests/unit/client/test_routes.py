"""The client and the CLI spell each path once, and the server serves each of them."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest

from molecule.api.http.openapi import response_models
from molecule.client import routes
from molecule.client.routes import Route
from molecule.model import responses
from tests.fakes.gateway_service import FakeGatewayService
from tests.fakes.reused_application import reused_application
from tests.fakes.virtual_time import VirtualTime

ROUTES = {name: value for name, value in vars(routes).items() if isinstance(value, Route)}
PROBES = (routes.LIVENESS_PATH, routes.READINESS_PATH, routes.METRICS_PATH)
PACKAGE = Path(routes.__file__).parents[1]
NOT_CALLERS = ("routes.py", "kubernetes_secrets.py")
"""The table itself, and the client of the Kubernetes API, which has the same prefix."""


def unnamed(template: str) -> str:
    return re.sub(r"{\w+}", "{}", template)


@cache
def caller_nodes() -> list[tuple[str, ast.AST]]:
    return [
        (str(path.relative_to(PACKAGE)), node)
        for package in ("cli", "client")
        for path in (PACKAGE / package).rglob("*.py")
        if path.name not in NOT_CALLERS
        for node in ast.walk(ast.parse(path.read_text("utf-8")))
    ]


def name_counts() -> Iterator[tuple[str, str, int]]:
    """Yield the file, the route and the number of names of each direct use of a route."""
    for file, node in caller_nodes():
        match node:
            case ast.Call(
                ast.Attribute(ast.Attribute(ast.Name("routes"), name), "path" | "request" as use),
                arguments,
            ) if not any(isinstance(argument, ast.Starred) for argument in arguments):
                yield file, name, len(arguments) - (use == "request")


def test_every_route_is_in_the_openapi_description() -> None:
    paths = reused_application(FakeGatewayService(), VirtualTime()).openapi()["paths"]
    served = {(method.upper(), unnamed(path)) for path in paths for method in paths[path]}
    called = [(route.method, unnamed(routes.PREFIX + route.template)) for route in ROUTES.values()]

    assert {*called, *(("GET", path) for path in PROBES)} - served == set()
    assert len(set(called)) == len(called) > 100


def test_every_route_has_the_response_model_that_the_server_declares() -> None:
    paths = reused_application(FakeGatewayService(), VirtualTime()).openapi()["paths"]
    operations = {(m.upper(), unnamed(path)): paths[path][m] for path in paths for m in paths[path]}
    shared = {
        m.__name__
        for m in response_models()
        if m.__module__.startswith(responses.__name__) and issubclass(m, dict)
    }
    declared = {}
    for name, route in ROUTES.items():
        operation = operations[route.method, unnamed(routes.PREFIX + route.template)]
        successes = [body for status, body in operation["responses"].items() if status[0] == "2"]
        models = set(re.findall(r"#/components/schemas/(\w+)", str(successes)))
        if models & shared:
            declared[name] = f"Route[{' | '.join(sorted(models))}]"

    assert {
        name: hint for name, hint in routes.__annotations__.items() if name in ROUTES
    } == declared
    assert len(declared) > 70


def test_common_commands_start_without_importing_the_response_models() -> None:
    code = (
        "import sys; from molecule.cli.commands import cluster, process; "
        "from molecule.cli.commands.work import execution_actions; print(*sys.modules)"
    )
    loaded = subprocess.check_output([sys.executable, "-c", code], text=True).split()

    assert routes.__name__ in loaded
    assert responses.__name__ not in loaded


def test_no_caller_spells_a_path_or_builds_a_request_itself() -> None:
    found = []
    for file, node in caller_nodes():
        match node:
            case ast.Constant(str(text)) if text.startswith("/api/") or text in PROBES:
                found.append(f"{file}: {text}")
            case ast.Call(ast.Name("ApiRequest" | "Route" as name)):
                found.append(f"{file}: {name}(...)")

    assert found == []


def test_callers_pass_one_name_for_each_parameter() -> None:
    uses = list(name_counts())

    assert len(uses) > 100
    assert [use for use in uses if ROUTES[use[1]].template.count("{") != use[2]] == []


def test_names_are_escaped_so_that_they_cannot_select_another_route() -> None:
    path = routes.GET_ROW.path("dev", "{key}", "../a b?c#%41")

    assert path == "/api/v1/tables/dev/%7Bkey%7D/..%2Fa%20b%3Fc%23%2541"


@pytest.mark.parametrize("names", [(), ("n1", "n2")])
def test_a_wrong_number_of_names_is_rejected(names: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match="zip"):
        routes.GET_NODE.path(*names)


def test_a_request_has_the_timeout_and_the_retry_rule_of_its_route() -> None:
    request = routes.PROMOTE.request("promote orders", "orders", wait_s=5)

    assert (request.method, request.path) == ("POST", "/api/v1/processes/orders/promote")
    assert (request.is_repeatable, request.wait_s) == (False, 65)
