"""What an environment runs, read back as a repository's files."""

import pytest

from molecule.model.errors import Conflict, NotFound
from tests.adapters.node.deployment_site import DESK, DEV, FILES, GREET, Site
from tests.adapters.node.one_node import ENVIRONMENT, OneNode


async def exported(site: Site, environment: str = "dev") -> dict[str, str]:
    result = await site.sources.environment(environment, {})
    files: dict[str, str] = result["files"]
    return files


async def test_applying_what_was_exported_changes_nothing(node: OneNode) -> None:
    site = Site(node)
    await site.apply(settings=DEV + "values: {site: 'NO', rate: 1.5, zones: [a, '7']}\n")
    before = (dict(node.state.deployments), dict(node.state.environments), len(node.state.versions))
    files = await exported(site)
    assert {path: files[path] for path in FILES if path != "environments/dev.yaml"} == {
        path: text for path, text in FILES.items() if path != "environments/dev.yaml"
    }
    assert (await site.plan_of(files))["changes"] is False
    await site.apply_files(files)
    after = (dict(node.state.deployments), dict(node.state.environments), len(node.state.versions))
    assert after == before


async def test_a_trigger_of_a_process_that_left_the_folder_stays_on(node: OneNode) -> None:
    site = Site(node)
    await site.apply()
    await site.apply(orders="", settings=DEV.replace("triggers: {orders: on}\n", ""))
    files = await exported(site)
    assert files["environments/dev.yaml"].endswith("triggers:\n  orders: on\n")
    await site.apply_files(files)
    assert [one.trigger_on for one in node.state.deployments.values()] == [False, False, True]


async def test_versions_that_no_one_folder_gives_are_refused_with_the_file(node: OneNode) -> None:
    site = Site(node)
    await site.apply()
    other = GREET + "  - {id: see, type: http.request, connection: desk, path: /}\n"
    await site.apply(
        orders="",
        greet=other,
        desk=DESK + "options: {pool: 5}\n",
        settings=DEV.replace("orders: on", ""),
    )
    with pytest.raises(Conflict, match=r"connections/desk.yaml \(greet, orders\)"):
        await exported(site)


async def test_an_environment_that_is_not_there_is_told_with_those_that_are(node: OneNode) -> None:
    site = Site(node)
    await site.apply()
    with pytest.raises(
        NotFound, match=f"no environment prod; existing environments: dev, {ENVIRONMENT}"
    ):
        await exported(site, "prod")
