"""`apply --plan` lists destinations, and flags those that the environment does not use yet."""

from molecule.api.schemas.versions import DestinationShape
from molecule.cli.authoring import plan_output
from tests.adapters.node.deployment_site import DEV, ORDERS, Site


def rows(plan):
    return [
        (row["process"], row["name"], row["port"], row["is_new"]) for row in plan["destinations"]
    ]


async def test_a_destination_is_new_until_it_is_deployed(node, capsys):
    site = Site(node)
    plan = await site.plan()
    assert rows(plan) == [("orders", "desk.dev", 443, True)]
    assert set(plan["destinations"][0]) == set(DestinationShape.model_fields)
    plan_output.print_destinations(plan["destinations"])
    printed = " ".join(capsys.readouterr().out.split())
    assert printed.startswith("destinations (1 new):")
    assert printed.endswith("orders connections.desk desk.dev:443 NEW")

    await site.apply()
    assert rows(await site.plan()) == [("orders", "desk.dev", 443, False)]


async def test_only_another_host_or_port_is_new(node):
    site = Site(node)
    await site.apply()
    same = await site.plan(settings=DEV.replace("desk.dev", "DESK.dev.:443/v2"))
    assert rows(same) == [("orders", "desk.dev", 443, False)]
    moved = await site.plan(settings=DEV.replace("desk.dev", "desk.dev:8443"))
    assert rows(moved) == [("orders", "desk.dev", 8443, True)]


async def test_a_host_that_another_active_process_uses_is_not_new(node):
    site = Site(node)
    await site.apply()
    greet = ORDERS.replace("orders", "greet")
    plan = await site.plan(orders="", greet=greet, settings=DEV.replace("orders", "greet"))
    assert rows(plan) == [("greet", "desk.dev", 443, False)]


async def test_settings_that_redirect_a_route_or_a_process_outside_the_files_are_flagged(node):
    site = Site(node)
    await site.apply()
    settings = DEV.replace("desk.dev", "elsewhere.dev").replace("triggers: {orders: on}\n", "")
    settings += "routes: {ops: {by: webhook, connection: desk, alerts: [page]}}\n"
    assert rows(await site.plan(orders="", settings=settings)) == [
        ("", "elsewhere.dev", 443, True),
        ("orders", "elsewhere.dev", 443, True),
    ]
