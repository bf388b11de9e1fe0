"""A hub of the current version manages a site that still runs the previous release."""

import shutil

import pytest

from tests.upgrade import releases
from tests.upgrade.single_node import free_address, running_node, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

RELEASE = "0.8.0"
STEPS = {
    "stores": [{"id": "keep", "type": "queue.put", "queue": "parcels"}],
    "fails": [{"id": "refuse", "type": "raise", "code": "NO_BED", "message": "no bed"}],
}


def test_a_hub_deploys_to_a_site_of_the_last_release_and_keeps_working_on_its_own(tmp_path):
    settings = {"hub": {"address": free_address()}}
    with running_node(releases.ROOT, tmp_path / "hub", settings=settings) as hub:
        with running_node(releases.shared_source(RELEASE), tmp_path / "site") as site:
            token = hub.call("POST", "sites", {"name": "plant"})["token"]
            site.call("PUT", "uplink", {"token": token, "proxy": "none"})
            hub.apply("test", STEPS)
            hub.call("PUT", "environments/test/sites", {"sites": ["plant", "hub"]})
            wait_for(lambda: site.send("GET", "processes/stores").is_success, "the rollout")
            wait_for(lambda: hub.get("sites/plant")["policy"], "the site's report")
            for check in (lists_include_the_site, pause_reaches_the_site):
                check(hub, site)
            own_queue_is_purged(hub, "forbidden")
        wait_for(lambda: hub.get("sites/plant")["link"]["state"] == "offline", "the link to drop")
        own_queue_is_purged(hub, "link_down")
        hub.wait_for_state(submit(hub, "fails"), "FAILED")
        started = hub.call("POST", "bulk-actions", {"action": "retry", "filter": {"since": "1"}})
        assert outcomes(started) == {"hub": "", "plant": "link_down"}
        assert hub.send("POST", "processes/stores/pause", {}).json()["code"] == "sites_incomplete"


def test_an_older_site_is_refused_and_enrols_after_its_upgrade(tmp_path):
    settings, folder = {"hub": {"address": free_address()}}, tmp_path / "site"
    with running_node(releases.ROOT, tmp_path / "hub", settings=settings) as hub:
        uplink = {"token": hub.call("POST", "sites", {"name": "plant"})["token"], "proxy": "none"}
        with running_node(releases.shared_source("0.7.0"), folder) as site:
            site.apply("own", STEPS)
            refusal = site.send("PUT", "uplink", uplink).json()
            assert refusal["code"] == "incompatible_release"
            assert "upgrade the site on its own servers" in refusal["detail"]
        upgraded = tmp_path / "upgraded"
        shutil.copytree(folder / "data", upgraded / "data")
        with running_node(releases.ROOT, upgraded) as site:
            site.wait_for_state(submit(site, "stores"), "COMPLETED")
            site.call("PUT", "uplink", uplink)
            wait_for(lambda: hub.get("sites/plant")["policy"], "the site's report")


def submit(api, process):
    return api.call("POST", "executions", {"process": process, "input": {}})["execution"]


def outcomes(response):
    return {one["site"]: one["error_code"] for one in response["site_results"]}


def lists_include_the_site(hub, site):
    failed = submit(site, "fails")
    site.wait_for_state(failed, "FAILED")
    assert [(one["id"], one["site"]) for one in hub.get("executions")["items"]] == [
        (failed, "plant")
    ]
    activity = hub.get("activity")
    assert (activity["failed"], activity["unfinished_omits"]) == (1, [])
    hub.call("POST", "bulk-actions", {"action": "retry", "filter": {"process": "fails"}})
    wait_for(lambda: len(site.get("executions")["items"]) == 2, "the retry at the site")


def pause_reaches_the_site(hub, site):
    for verb in ("pause", "resume"):
        hub.call("POST", f"processes/stores/{verb}", {})
        assert site.get("processes/stores")["deployments"][0]["paused"] is (verb == "pause")


def own_queue_is_purged(hub, site_error):
    hub.wait_for_state(submit(hub, "stores"), "COMPLETED")
    purged = hub.call("POST", "queues/test/parcels/purge", {})
    assert (purged["removed"], outcomes(purged)) == (1, {"hub": "", "plant": site_error})
