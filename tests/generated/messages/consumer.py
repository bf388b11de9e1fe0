"""A real node and trigger runner, whose broker is the test."""

import contextlib
import json
from unittest import mock

from molecule.connectors.nats.connector import Nats
from molecule.connectors.nats.trigger import NatsStream
from molecule.triggers.messages import Message
from molecule.worker.services.trigger_runner import TriggerRunner
from tests.fakes.working_node import working_node


def files_of(steps, database, trigger=(), **process):
    trigger = dict(trigger)
    if "type" not in trigger:
        trigger |= {"type": "nats", "connection": "bus", "subject": "s"}
    process |= {"molecule": 2, "process": "job", "trigger": trigger, "steps": steps}
    connections = {"db": database, "bus": {"servers": ["127.0.0.1:1"], "tls": "off"}}
    settings = {"environment": "dev", "connections": connections, "triggers": {"job": "on"}}
    return {
        "processes/job.yaml": json.dumps(process),
        "connections/db.yaml": "{connection: db, connector: sql}",
        "connections/bus.yaml": "{connection: bus, connector: nats}",
        "environments/dev.yaml": json.dumps(settings),
    }


def messages_of(bodies):
    return [
        Message(str(n), body, {"subject": f"s{n}"}, source="s", sequence="s", position=n + 1)
        for n, body in enumerate(bodies)
    ]


async def deliver(node, messages):
    """Start the trigger again, and let it receive these messages."""

    async def run(trigger, context):
        await trigger._intake.take(context, messages)

    with mock.patch.object(NatsStream, "run", run), mock.patch.object(Nats, "open"):
        await (await node.trigger(TriggerRunner))._run_once()


@contextlib.asynccontextmanager
async def consuming(folder, files, limits=None):
    folder.mkdir()
    async with working_node(folder, limits) as node:
        await node.apply(files)
        yield node
