"""Notification delivery to real receivers over each channel: payloads and error messages."""

import json
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestServer

from molecule.cluster.rules.reporting import notification_codec
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.definition import package
from molecule.formats.schemas.json_schema import Schema
from molecule.model.alerting.notifications import Notification
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests
from tests.connectors import mail_servers

REGISTRY = discover(extensions=False)
SECRET = "T000/B000/aVerySecretWord"
ROUTES = """
  pager: {by: pagerduty, connection: web, credential: "env:ROUTE_KEY", alerts: [page]}
  chat: {by: slack, connection: web, credential: "env:ROUTE_KEY"}
  hook: {by: webhook, connection: web, path: /hooks/ops}
  post: {by: mail, connection: post, from: "Molecule <ops@example.com>", to: [ann@example.com]}
"""
EVENTS_V2 = {
    # As PagerDuty documents an event of its Events API v2.
    "type": "object",
    "required": ["routing_key", "event_action"],
    "additionalProperties": False,
    "properties": {
        "routing_key": {"type": "string", "minLength": 1},
        "event_action": {"enum": ["trigger", "acknowledge", "resolve"]},
        "dedup_key": {"type": "string", "maxLength": 255},
        "client": {"type": "string"},
        "client_url": {"type": "string"},
        "links": {"type": "array", "items": {"type": "object", "required": ["href"]}},
        "images": {"type": "array"},
        "payload": {
            "type": "object",
            "required": ["summary", "source", "severity"],
            "additionalProperties": False,
            "properties": {
                "summary": {"type": "string", "maxLength": 1024},
                "source": {"type": "string", "minLength": 1},
                "severity": {"enum": ["critical", "error", "warning", "info"]},
                "timestamp": {"type": "string"},
                "component": {"type": "string"},
                "group": {"type": "string"},
                "class": {"type": "string"},
                "custom_details": {"type": "object"},
            },
        },
    },
    "if": {"properties": {"event_action": {"const": "trigger"}}},
    "then": {"required": ["payload"]},
    "else": {"required": ["dedup_key"]},
}


@dataclass
class Receiver:
    """Takes everything, unless told to answer something else."""

    url: str = ""
    status: int = 202
    asked: list[tuple[str, dict[str, str], Any]] = field(default_factory=list)

    async def take(self, request: web.Request) -> web.Response:
        self.asked.append((request.path, dict(request.headers), json.loads(await request.text())))
        return web.Response(status=self.status, text=f"no such thing as {request.path}")


@pytest_asyncio.fixture
async def receiver() -> AsyncIterator[Receiver]:
    found, app = Receiver(), web.Application()
    app.router.add_post("/{path:.*}", found.take)
    server = TestServer(app, host="127.0.0.1")
    await server.start_server()
    found.url = str(server.make_url("")).rstrip("/")
    yield found
    await server.close()


def a_notice(name: str = "a1", **fields: Any) -> Notification:
    defaults = {
        "kind": "alert",
        "name": "NoLeader",
        "severity": "page",
        "state": "firing",
        "title": "No <node> leads & nothing runs",
        "text": "Look at `molecule cluster status`.",
        "labels": {"zone": "a"},
        "environment": "",
        "runbook": "https://example.com/runbooks/NoLeader",
        "at_ms": 1_700_000_000_000,
    }
    return Notification(id=name, **{**defaults, **fields})


async def deliver(
    url: str, route: str, *notices: Notification, post: str = "{smtp: 'smtp://127.0.0.1:9'}"
) -> w.ConnectionTested:
    files = {
        "processes/p.yaml": "molecule: 2\nprocess: p\nsteps: [{id: a, type: stop}]\n",
        "connections/web.yaml": "connection: web\nconnector: http\n",
        "connections/post.yaml": "connection: post\nconnector: mail\n",
        "environments/dev.yaml": (
            f"environment: dev\nconnections:\n  web: {{base_url: '{url}'}}\n  post: {post}\n"
            f"routes:{ROUTES}"
        ),
    }
    built = package.build({path: text.encode() for path, text in files.items()}, "dev", REGISTRY)
    assert not built.findings, built.findings
    packages = ProcessCache(REGISTRY, Limits())
    packages.put("environment:dev", built.environment_settings)
    result = w.Delivery(
        route=route,
        key="k1",
        part=f"dev/{route}/NoLeader",
        notices=[notification_codec.encode_notification(one) for one in notices or [a_notice()]],
        at_ms=1_700_000_000_000,
    )
    order = w.TestConnection(environment="dev", delivery=result)
    reply = await node_requests.handle_request(
        w.WorkerRequest(number=1, test_connection=order), packages, REGISTRY, Limits()
    )
    assert reply.code == "", reply.message
    return reply.tested


@pytest.fixture(autouse=True)
def _secrets(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ROUTE_KEY", SECRET)


async def test_pagerduty_gets_an_incident_and_its_end_as_documented(receiver: Receiver) -> None:
    assert (await deliver(receiver.url, "pager")).delivered
    over = a_notice(state="resolved")
    assert (await deliver(receiver.url, "pager", over)).delivered
    (path, _, event), (_, _, end) = receiver.asked
    assert path == "/v2/enqueue"
    for result in (event, end):
        assert Schema(EVENTS_V2).validation_errors(result) == []
    assert (event["event_action"], end["event_action"]) == ("trigger", "resolve")
    assert event["dedup_key"] == end["dedup_key"] == "dev/pager/NoLeader"
    assert (event["routing_key"], event["payload"]["severity"]) == (SECRET, "critical")


async def test_slack_gets_a_text_without_markup_of_ours_at_its_secret_path(
    receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    # People copy the whole address.
    monkeypatch.setenv("ROUTE_KEY", f"{receiver.url}/services/{SECRET}")
    many = [a_notice(f"a{at}") for at in range(400)]
    assert (await deliver(receiver.url, "chat", *many)).delivered
    ((path, _, body),) = receiver.asked
    assert (path, set(body)) == (f"/services/{SECRET}", {"text"})
    assert body["text"].startswith("[page] No &lt;node&gt; leads &amp; nothing runs (and 399 more)")
    assert len(body["text"]) < 4_000


async def test_a_webhook_gets_everything_with_a_key_that_tells_a_repeat(
    receiver: Receiver,
) -> None:
    assert (await deliver(receiver.url, "hook", a_notice(), a_notice("a2"))).delivered
    ((path, headers, body),) = receiver.asked
    assert (path, headers["Idempotency-Key"], body["key"]) == ("/hooks/ops", "k1", "k1")
    assert [one["id"] for one in body["notices"]] == ["a1", "a2"]
    assert body["notices"][0]["labels"] == {"zone": "a"}


async def test_a_refusal_is_told_without_the_secret(
    receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    receiver.status = 404
    for value in (SECRET, f"{receiver.url}/services/{SECRET}"):
        monkeypatch.setenv("ROUTE_KEY", value)
        result = await deliver(receiver.url, "chat")
        assert (result.delivered, result.code) == (False, "http_404")
        assert "responded with 404" in result.error
        assert SECRET not in result.error
    receiver.status = 503
    assert (await deliver(receiver.url, "hook")).code == "http_503"
    gone = await deliver("http://127.0.0.1:9", "hook")
    assert (gone.delivered, bool(gone.code)) == (False, True)


async def test_an_address_elsewhere_is_refused_before_anything_is_sent(
    receiver: Receiver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ROUTE_KEY", "https://elsewhere.example.com/x")
    result = await deliver(receiver.url, "chat")
    assert (result.code, receiver.asked) == ("credential", [])


async def test_a_mail_says_what_is_wrong_and_what_to_do(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("WORD", mail_servers.PASSWORD)
    with mail_servers.an_smtp_server(tmp_path) as post:
        result = await deliver("http://127.0.0.1:9", "post", post=post.settings())
    assert result.delivered, result.error
    (mail,) = post.mails
    assert mail["Subject"] == "[page] No <node> leads & nothing runs"
    assert (mail["To"], mail["Message-ID"]) == ("ann@example.com", "<k1@example.com>")
    text = str(mail.get_payload())
    assert "What to do: https://example.com/runbooks/NoLeader" in text
