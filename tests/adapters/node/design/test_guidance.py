"""An author can search the components and the guides, and read one at a time."""

import json
import re

import pytest

from molecule.model.schemas.design.guidance import (
    ComponentDetails,
    ComponentMatches,
    Guide,
    GuideList,
)
from molecule.node.design import component_search, guides
from molecule.support import manual

pytestmark = pytest.mark.slow


async def test_a_component_is_found_by_its_purpose_and_read(api):
    found = await api("GET components/search?q=watch+sftp+files&limit=3", model=ComponentMatches)
    assert (found["items"][0]["type"], len(found["items"])) == ("sftp.watch", 3)
    assert found["total"] > 3
    assert (await api("GET components/search?q=xyzzy"))["items"] == []

    step = await api("GET components/types/map", model=ComponentDetails)
    assert "to" in step["fields"]["properties"]
    assert (await api("GET components/types/kafka?kind=trigger"))["kind"] == "trigger"


async def test_every_component_is_short_and_links_to_pages_that_can_be_requested(api):
    catalog = await api("GET components")
    for item in catalog["items"]:
        text = json.dumps(component_search.describe(catalog, item["type"], {"kind": item["kind"]}))
        assert len(text) < 20_000, item["type"]
        for page in re.findall(r"\]\(([\w./-]+\.md)", text):
            assert manual.read(page), (item["type"], page)


async def test_an_error_leads_to_the_component(api):
    assert "sql.upsert" in (await api("GET components/types/upsert", status=404))["detail"]
    assert "set kind to" in (await api("GET components/types/kafka", status=400))["detail"]
    assert "one of connector" in (await api("GET components/search?kind=x", status=400))["detail"]
    missing = await api("GET environments/none/usable-connections", status=404)
    assert "there is no environment none" in missing["detail"]


async def test_every_guide_is_listed_and_its_links_can_be_requested(api):
    listed = (await api("GET guides", model=GuideList))["items"]
    assert len(listed) > 15
    for guide in listed:
        text = (await api(f"GET guides/{guide['page']}", model=Guide))["text"]
        assert text.startswith(f"# {guide['title']}\n")
        for link in re.findall(r"\]\(([\w./-]+\.md[#\w-]*)\)", text):
            assert guides.read(link)["text"].startswith("#"), link


@pytest.mark.parametrize("page", ["none.md", "%2e%2e/README.md", "site.css", "README.md%23none"])
async def test_only_the_manuals_pages_are_served(api, page):
    await api(f"GET guides/{page}", status=404)


def test_a_long_page_is_read_in_sections(monkeypatch):
    long = "## Long\n\n" + "word " * 4000
    text = (
        f"# Top\n\n```sh\n# comment\n```\n\n[next](#end)\n\n{long}\n\n## End\n\n### Part\n\nDone."
    )
    monkeypatch.setattr(manual, "read", lambda _page: text)

    first = guides.read("a/b.md")
    assert first["text"].endswith("[next](a/b.md#end)")
    assert first["more"] == ["a/b.md#long", "a/b.md#end", "a/b.md#part"]
    assert guides.read("a/b.md#long")["text"] == long.strip()
    assert guides.read("a/b.md#end")["text"] == "## End\n\n### Part\n\nDone."
