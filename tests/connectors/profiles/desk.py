"""A hand-written profile, and a server that gives scripted responses."""

import json
from contextlib import asynccontextmanager

from aiohttp import web

from molecule.config import Limits
from molecule.definition import package
from molecule.sdk.testing.builders import installed_components
from tests.fakes.loads import Load

DESK = """\
protocol: http
title: Desk
application: {summary: Tickets., maturity: mock, setup: [Create a key.]}
connection:
  ask:
    address: {title: Address, example: "https://desk.example.com", pattern: "https://.+"}
    tenant: {title: Tenant, default: main}
  credentials: {key: {title: API key}}
  options: {auth: {type: bearer}, headers: {X-Tenant: "{tenant}"}}
  rate: {limit: 100, per: 1m}
  environment: {base_url: "{address}/api", credential: "{key}"}
defaults: {by: link, empty: false, error_if: ok = false, check_id: false}
records:
  tickets:
    list: /tickets?state=all
    item: /tickets/${id}
    items: tickets
    wrap: ticket
    changes: /tickets?state=all&after=${since}
    find: /tickets?code=${value}
    delete: true
    idempotency_key: {query: request, format: uuid}
    fields:
      id: {type: integer, read_only: true}
      number: {type: integer, read_only: true}
      subject: {type: string, required: true}
      urgent: boolean
  pages:
    params: {space: {description: The space.}, language: {default: en}}
    list: /spaces/${params.space}/pages?language=${params.language}
    item: /spaces/${params.space}/pages/${id}
    version: revision
    update: {method: PUT, stale_if: status = 409}
  notes:
    list: /tickets/${parent}/notes
    item: /tickets/${parent}/notes/${id}
    update: false
webhooks:
  changed: {summary: A ticket has changed., auth: hmac, signature: x-desk-signature}
operations:
  search:
    effect: pure
    inputs: {text: {required: true}, limit: {}}
    binding: {path: /search, body: {q: "${text}", limit: "${limit}"}, items: hits, by: link}
  close:
    effect: once
    inputs: {ticket: {required: true}}
    binding: {method: POST, path: "/tickets/${ticket}/close", result: ticket}
"""
ERP = """\
protocol: odata
title: ERP
records:
  items:
    entity_set: Items
    key: [id]
    types: {id: Guid}
    changed: Modified
    fields: {Name: string, Until: {type: date, empty: "0001-01-01"}}
  rows:
    params: {table: {}}
    entity_set: ${params.table}
    key: [id]
operations:
  named:
    effect: pure
    inputs: {name: {required: true}}
    binding: {operation: query, entity_set: Items, filter: "Name eq ${name}"}
  rename:
    effect: idempotent
    inputs: {item: {required: true}, name: {required: true}}
    binding: {operation: update, entity_set: Items, key: "${item}", body: {Name: "${name}"}}
"""


class Server:
    """Gives each response in turn: a body, or `(status, body)` with optional headers.

    A function instead answers every further request.
    """

    def __init__(self, responses):
        self.responses, self.requests = list(responses), []

    async def handle(self, request):
        content = await request.read()
        self.requests.append((request.method, request.raw_path, json.loads(content or "null")))
        is_function = callable(self.responses[0])
        response = self.responses[0](request) if is_function else self.responses.pop(0)
        status, body, *headers = response if isinstance(response, tuple) else (200, response)
        return web.json_response(body, status=status, headers=headers[0] if headers else None)


@asynccontextmanager
async def serving(*responses):
    server = Server(responses)
    runner = web.ServerRunner(web.Server(server.handle, access_log=None), shutdown_timeout=1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        server.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
        yield server
    finally:
        await runner.cleanup()


def _connector(profile):
    return "odata" if profile.startswith("protocol: odata") else "http"


def load(server, step, document=None, profile=DESK):
    connector = _connector(profile)
    connections = {"app": (connector, json.dumps({"base_url": server.url, "tls": "off"}))}
    text = f"steps:\n  - {{id: it, connection: app, {step}}}\n"
    return Load(text, connections, document or {}, files={"connectors/app.yaml": profile})


async def run(step, *responses, document=None, profile=DESK):
    """Return the outcome of one step, and the requests that it sent."""
    async with serving(*responses) as server:
        return await load(server, step, document, profile).outcome(), server.requests


def repository(process, profile=DESK):
    files = {
        "connectors/app.yaml": profile,
        "connections/app.yaml": f"connection: app\nconnector: {_connector(profile)}",
        "environments/dev.yaml": "environment: dev\nconnections: {app: {base_url: 'https://x.test'}}",
        "processes/p.yaml": f"molecule: 2\nprocess: p\n{process}",
    }
    return {path: text.encode() for path, text in files.items()}


def build(process, profile=DESK):
    return package.build(repository(process, profile), "dev", installed_components(), Limits())


def opened(built):
    """Return the definition as a worker would read it from the version's package."""
    assert not built.findings
    version, settings = built.versions[0].package, built.environment_settings
    return package.open_package(version, settings, installed_components()).definition
