"""The programs that Molecule is compared with. They keep no history and set nothing aside.

Usage: python scripts.py NAME BROKER_URL DATABASE_URL TARGET. `NAME` is also the subject and the
table. `TARGET` is the URL of the HTTP target, or
for `script_web` a JSON list of its port and TLS files.
"""

import asyncio
import json
import ssl
import sys
from urllib.parse import urlsplit


def _row(event):
    if "deleted" in event:
        return event
    cents = event["quantity"] * event["price"]
    return {"id": event["id"], "customer": event["name"].upper(), "cents": cents}


def _upsert(table):
    return (
        f"INSERT INTO {table} VALUES ($1, $2, $3) ON CONFLICT (id) "
        "DO UPDATE SET customer = excluded.customer, cents = excluded.cents"
    )


async def _consume(name, broker, deliver, *, together=False):
    import nats

    subscription = await (await nats.connect(broker)).jetstream().pull_subscribe(name, name)
    while True:
        try:
            messages = await subscription.fetch(100, timeout=5)
        except TimeoutError:
            continue
        size = len(messages) if together else 1
        for start in range(0, len(messages), size):
            group = messages[start : start + size]
            await deliver([_row(json.loads(message.data)) for message in group])
            for message in group:
                await message.ack()


async def _to_database(name, broker, database, _target):
    import asyncpg

    connection, statement = await asyncpg.connect(database), _upsert(name)

    async def deliver(rows):
        if "deleted" in rows[0]:  # Only the script without batches gets deletes.
            await connection.execute(f"DELETE FROM {name} WHERE id = $1", rows[0]["id"])
        else:
            await connection.executemany(statement, [tuple(row.values()) for row in rows])

    await _consume(name, broker, deliver, together=name == "script_batched")


async def _to_http(name, broker, _database, target):
    import aiohttp

    async with aiohttp.ClientSession(target, raise_for_status=True) as session:

        async def deliver(rows):
            async with session.put(f"/{name}", json=rows[0]) as response:
                await response.read()

        await _consume(name, broker, deliver)


async def _serve(name, _broker, database, target):
    import asyncpg
    from aiohttp import web

    pool, statement = await asyncpg.create_pool(database, min_size=4, max_size=4), _upsert(name)

    async def respond(request):
        if request.method == "POST":
            row = _row(await request.json())
            await pool.execute(statement, *row.values())
            return web.json_response(row)
        query = "SELECT id, customer, cents FROM customers WHERE id = $1"
        return web.json_response(dict(await pool.fetchrow(query, int(request.query["id"]))))

    port, certificate, key = json.loads(target)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate, key)
    runner = web.ServerRunner(web.Server(respond, access_log=None))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", port, ssl_context=context).start()
    await asyncio.Event().wait()


def _bridge(name, broker, database, _target):
    import mq_bridge

    parts = urlsplit(broker)
    source = {"url": f"nats://{parts.hostname}:{parts.port}", "subject": name, "stream": name}
    source |= {"username": parts.username, "password": parts.password}
    sink = {"url": database, "table": name, "columns": "auto", "key": "id"}
    route = mq_bridge.Route.from_config({"input": {"nats": source}, "output": {"sqlx": sink}})
    route.with_handler(lambda message: message.with_json(_row(message.json()))).run()


if __name__ == "__main__":
    if sys.argv[1] == "bridge":
        _bridge(*sys.argv[1:])
    else:
        _main = {"script_http": _to_http, "script_web": _serve}.get(sys.argv[1], _to_database)
        asyncio.run(_main(*sys.argv[1:]))
