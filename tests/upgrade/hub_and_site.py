"""The scenario behind a release's recorded hub and site.

The hub has users, API tokens, an audit chain, a draft, an encrypted store and a backup with
archived log. The site is enrolled, and has events for the hub in its outbox. The recorder runs all
functions on the release; the test runs `restore_backup` and `continue_work` on the current source.
"""

import contextlib
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from tests.upgrade.crash import wait_for_log_archive
from tests.upgrade.data_directory import LARGE_TEXT
from tests.upgrade.single_node import Api, free_address, restore_command, running_node, wait_for

STORED: Final = ("hub/data", "hub/backups", "site/data")
PASSWORD: Final = "dummy-password-for-tests"
PARCELS: Final = ("delivered", "buffered-1", "buffered-2", "buffered-3")

_DRAFT: Final = {
    "environment": "test",
    "process": "unfinished",
    "files": {"processes/unfinished.yaml": "molecule: 2\nprocess: unfinished\n# äöü\n"},
}
_STEPS: Final = {
    "echo": [{"id": "note", "type": "log", "message": "received ${name}"}],
    "receive": [{"id": "keep", "type": "queue.put", "queue": "parcels"}],
    "report": [
        {"id": "send", "type": "site.send", "site": "hub", "process": "receive", "key": "'one'"}
    ],
}


def populate(source: Path, folder: Path) -> dict[str, Any]:
    """Leave the `STORED` directories in `folder`. Return what a later run needs to know."""
    address = free_address()
    with _running_site(source, folder) as site:
        with _running_hub(source, folder, address) as hub:
            hub.apply("test", _STEPS, triggers={"receive": {"type": "site", "from": ["plant"]}})
            hub.call("PUT", "environments/test/encryption")
            added = hub.call("POST", "sites", {"name": "plant", "labels": {"region": "eu"}})
            site.call("PUT", "uplink", {"token": added["token"], "proxy": "none"})
            hub.call("PUT", "environments/test/sites", {"sites": ["plant", "hub"]})
            wait_for(lambda: site.send("GET", "processes/report").is_success, "the rollout")
            _run(site, "report", {"name": PARCELS[0]})
            wait_for(lambda: _parcels(hub), "the first event")
            wait_for(lambda: not _buffered(site), "the acknowledgement")
            facts = _populate_hub(hub, folder)
            # The stored address is of no use to a later run, so it goes to that run's proxy.
            redirected = site.send(
                "PUT", "uplink", {"addresses": ["hub.invalid:7444"], "proxy": ""}
            )
            assert redirected.json()["code"] == "hub_unreachable"
        for name in PARCELS[1:]:
            _run(site, "report", {"name": name})
    return facts


def _populate_hub(hub: Api, folder: Path) -> dict[str, Any]:
    hub.call("PUT", "roles/reader", {"permissions": ["execution.list"], "description": "Lists"})
    hub.call("POST", "users", {"name": "operator", "password": PASSWORD, "role": "viewer"})
    tokens = {
        name: hub.call("POST", "tokens", {"name": name, "role": "reader"})["token"]
        for name in ("valid", "revoked")
    }
    hub.call("DELETE", "tokens/revoked")
    draft = hub.call("POST", "drafts", _DRAFT)["id"]
    executions = [_run(hub, "echo", {"name": "backed-up", "text": LARGE_TEXT})]
    hub.call("POST", "cluster/backup", {})
    executions.append(_run(hub, "echo", {"name": "archived"}))
    wait_for_log_archive(hub, folder / "hub/backups")
    return {
        "tokens": tokens,
        "draft": draft,
        "executions": executions,
        "audit": hub.get("audit?limit=200")["items"],
        "anchor": hub.get("audit/verify")["anchor"],
    }


def restore_backup(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Restore the hub's newest backup and its log into a new node, and return what that shows."""
    restored = folder / "restored"
    shutil.copytree(folder / "hub/backups", restored / "backups")
    command = restore_command(restored, source=source)
    with running_node(source, restored, now_ms=facts["restart_at_ms"], prepare=command) as api:
        return _read_back(api, facts)


def continue_work(source: Path, folder: Path, facts: dict[str, Any]) -> dict[str, Any]:
    """Restart both clusters, and let the site deliver its events without enrolling again."""
    address, now_ms = free_address(), facts["restart_at_ms"]
    with (
        _running_hub(source, folder, address, now_ms) as hub,
        _running_site(source, folder, now_ms) as site,
    ):
        observed = {
            **_read_back(hub, facts),
            "anchored": hub.get(f"audit/verify?anchor={facts['anchor']}").get("problem") is None,
            "buffered": _buffered(site),
        }
        hub.finalize()
        site.finalize()
        site.call("PUT", "uplink", {"addresses": [address], "proxy": "none"})
        wait_for(lambda: not _buffered(site), "the outbox to drain")
        wait_for(lambda: len(_parcels(hub)) >= len(PARCELS), "the buffered events")
        audit = hub.get("audit?limit=200")["items"]
        return {
            **observed,
            "parcels": _parcels(hub),
            "audit_records_kept": sum(record in audit for record in facts["audit"]),
        }


def _read_back(api: Api, facts: dict[str, Any]) -> dict[str, Any]:
    paths = ["roles/reader", "users/operator", "grants", "environments/test/encryption"]
    paths += [f"drafts/{facts['draft']}"]
    paths += [f"executions/{execution}/result" for execution in facts["executions"]]
    responses = {path: api.get(path) for path in paths}
    sign_in = {"user": "operator", "password": PASSWORD}
    return {
        "responses": responses,
        "site_labels": api.get("sites/plant")["labels"],
        "audit_valid": api.get("audit/verify").get("problem") is None,
        "sign_in": api.send("POST", "auth/login", sign_in).status_code,
        "tokens": {
            name: [
                api.send("GET", path, token=token).status_code for path in ("executions", "users")
            ]
            for name, token in facts["tokens"].items()
        },
    }


def _running_hub(
    source: Path, folder: Path, address: str, now_ms: int | None = None
) -> contextlib.AbstractContextManager[Api]:
    settings = {"hub": {"address": address}, "backup": {"to": "backups", "log_every_ms": 1000}}
    return running_node(source, folder / "hub", now_ms=now_ms, settings=settings)


@contextlib.contextmanager
def _running_site(source: Path, folder: Path, now_ms: int | None = None) -> Iterator[Api]:
    """Run the site behind a proxy that refuses connections, until it is told to dial directly."""
    with socket.socket() as proxy:
        proxy.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{proxy.getsockname()[1]}"
        with running_node(
            source,
            folder / "site",
            now_ms=now_ms,
            settings={"site": {"send_to": ["hub"]}},
            variables={"HTTPS_PROXY": url, "https_proxy": url, "NO_PROXY": "", "no_proxy": ""},
        ) as api:
            yield api


def _run(api: Api, process: str, document: object) -> str:
    execution = api.call("POST", "executions", {"process": process, "input": document})["execution"]
    api.wait_for_state(execution, "COMPLETED")
    return execution


def _buffered(site: Api) -> int:
    return sum(outbox["depth"] for outbox in site.get("site-outbox")["items"])


def _parcels(hub: Api) -> list[str]:
    response = hub.send("GET", "queues/test/parcels")
    items = response.json()["items"] if response.is_success else []
    return [item["value"]["name"] for item in items]
