"""Each job as a process and as a plain script, with the check of its target."""

import asyncio
import contextlib
import csv
import json
import ssl

import aiohttp
import asyncpg
import asyncssh

from tests.bench.distance.systems import Systems
from tests.components import postgresql_server


class Job:
    """One run. Its process, connection, table and folders all have its `name`."""

    title: str
    connector: str
    full_count = 1
    is_watch = False

    def __init__(self, systems: Systems, name: str, port: int, divisor: int) -> None:
        self.systems, self.name, self.port = systems, name, port
        self.ids = range(1, max(self.full_count // divisor, 1) + 1)
        self.rows = [(n, 3 * n) for n in self.ids]
        self.local, self.remote = systems.files / name, systems.sftp.root / name

    async def prepare(self):
        self.local.mkdir()
        self.remote.mkdir()
        self.save("in.csv", self.rows)

    def trigger(self):
        return {"type": "manual"}

    def far(self, kind, **settings):
        return {"id": "far", "type": kind, "connection": self.name, **settings}

    def file(self, action, path, **settings):
        step = {"id": action, "type": f"file.{action}", "connection": "files"}
        return step | {"path": f"{self.name}/{path}", **settings}

    def source(self):
        return self.file("read", "in.csv", format="csv")

    def sink(self):
        combine = {"id": "all", "type": "combine", "format": "csv"}
        return combine, self.file("write", "out.csv", format="bytes")

    def save(self, name, rows):
        with (self.local / name).open("w", newline="") as file:
            csv.writer(file).writerows([("id", "price"), *rows])

    def load(self, name):
        with (self.local / name).open(newline="") as file:
            return [(int(row["id"]), int(row["price"])) for row in csv.DictReader(file)]

    async def is_right(self):
        return self.load("out.csv") == self.rows


class _DatabaseJob(Job):
    connector = "sql"
    stored_price = "3 * n"

    async def prepare(self):
        await super().prepare()
        await self.systems.database.run(
            f"CREATE TABLE {self.name} (id int PRIMARY KEY, price int)",
            f"INSERT INTO {self.name} SELECT n, {self.stored_price} "
            f"FROM generate_series(1, {len(self.ids)}) n",
        )

    @property
    def select(self):
        return f"SELECT id, price FROM {self.name} ORDER BY id"

    @contextlib.asynccontextmanager
    async def session(self):
        url = self.systems.settings("sql", self.port, self.name)["url"]
        client = await asyncpg.connect(url, password=postgresql_server.PASSWORD, ssl=False)
        try:
            yield client
        finally:
            client.terminate()


class Upsert(_DatabaseJob):
    title, full_count, stored_price = "Upsert 20,000 rows", 20_000, "0"

    def steps(self):
        return self.source(), self.far("sql.upsert", table=self.name, match=["id"])

    async def script(self, client):
        conflict = "ON CONFLICT (id) DO UPDATE SET price = excluded.price"
        await client.executemany(
            f"INSERT INTO {self.name} VALUES ($1, $2) {conflict}", self.load("in.csv")
        )

    async def is_right(self):
        return await self.systems.database.run(self.select) == [self.rows]


class Update(Upsert):
    title, full_count = "200 updates with `sql.execute`", 200

    def steps(self):
        statement = f"UPDATE {self.name} SET price = :price WHERE id = :id"
        parameters = {"id": "id", "price": "price"}
        return self.source(), self.far("sql.execute", statement=statement, parameters=parameters)

    async def script(self, client):
        statement = f"UPDATE {self.name} SET price = $2 WHERE id = $1"
        await client.executemany(statement, self.load("in.csv"))


class ExactUpdate(Update):
    title = "The same with `exactly_once`"

    def steps(self):
        read, update = super().steps()
        return read, update | {"exactly_once": True}


class Export(_DatabaseJob):
    title, full_count = "Export 20,000 rows", 20_000

    def steps(self):
        return self.far("sql.query", statement=self.select), *self.sink()

    async def script(self, client):
        self.save("out.csv", await client.fetch(self.select))


class Lookup(_DatabaseJob):
    title, full_count = "Look up 2,000 rows", 2_000

    def steps(self):
        statement = f"SELECT price FROM {self.name} WHERE id = :id"
        find = self.far(
            "sql.lookup", statement=statement, parameters={"id": "id"}, output={"into": "found"}
        )
        shape = {"id": "shape", "type": "map", "to": {"id": "id", "price": "found.price"}}
        return self.source(), find, shape, *self.sink()

    async def script(self, client):
        statement = f"SELECT id, price FROM {self.name} WHERE id = ANY($1) ORDER BY id"
        self.save("out.csv", await client.fetch(statement, [n for n, _ in self.load("in.csv")]))


class Get(Job):
    title, connector, full_count = "An HTTPS `GET` for each of 2,000 rows", "http", 2_000

    def steps(self):
        return (
            self.source(),
            self.far("http.request", method="GET", path="/prices/${id}"),
            *self.sink(),
        )

    def session(self):
        tls = ssl.create_default_context(cafile=self.systems.ca)
        pool = aiohttp.TCPConnector(limit=10, ssl=tls)
        return aiohttp.ClientSession(f"https://127.0.0.1:{self.port}", connector=pool)

    async def script(self, client):
        async def get(number):
            async with client.get(f"/prices/{number}") as response:
                return number, (await response.json())["price"]

        self.save("out.csv", await asyncio.gather(*map(get, self.ids)))


class HttpDownload(Get):
    title, full_count = "Download 50 MB over HTTPS", 1

    def steps(self):
        return [
            self.far("http.download", path="/large", to_connection="files", to=f"{self.name}/large")
        ]

    async def script(self, client):
        async with client.get("/large") as response:
            (self.local / "large").write_bytes(await response.read())

    async def is_right(self):
        return (self.local / "large").read_bytes() == self.systems.content


class _SftpJob(Job):
    connector, full_count = "sftp", 200

    @contextlib.asynccontextmanager
    async def session(self):
        server = self.systems.sftp
        login = asyncssh.connect(
            "127.0.0.1",
            self.port,
            username=server.fields["user"],
            client_keys=[server.program.folder / "user"],
            known_hosts=server.fields["known_hosts"].encode(),
            agent_path=None,
            gss_host=None,
        )
        async with login as connection, connection.start_sftp_client() as client:
            yield client

    def rows_in(self, folder):
        values = (json.loads(path.read_bytes()) for path in folder.glob("*.json"))
        return sorted((int(one["id"]), int(one["price"])) for one in values)


class WriteFiles(_SftpJob):
    title = "Write 200 files over SFTP"

    def steps(self):
        return self.source(), self.far("sftp.write", path="${id}.json")

    async def script(self, client):
        for number, price in self.load("in.csv"):
            async with client.open(self.remote / "part", "w") as file:
                await file.write(json.dumps({"id": number, "price": price}))
            await client.rename(self.remote / "part", self.remote / f"{number}.json")

    async def is_right(self):
        return self.rows_in(self.remote) == self.rows


class ReadFiles(_SftpJob):
    title = "Read 200 files over SFTP"

    async def prepare(self):
        await super().prepare()
        for number, price in self.rows:
            (self.remote / f"{number}.json").write_text(json.dumps({"id": number, "price": price}))

    def steps(self):
        return (
            self.source(),
            self.far("sftp.read", path="${id}.json"),
            self.file("write", "${id}.json"),
        )

    async def script(self, client):
        for number in self.ids:
            async with client.open(self.remote / f"{number}.json") as file:
                (self.local / f"{number}.json").write_text(await file.read(16_384))

    async def is_right(self):
        return self.rows_in(self.local) == self.rows


class WatchFiles(ReadFiles):
    title, is_watch = "Watch 200 files over SFTP", True

    def trigger(self):
        watch = {"type": "sftp.watch", "connection": self.name, "pattern": "*.json"}
        return watch | {
            "format": "json",
            "if_same_name": "newest",
            "after": {"completed": {"move": "done/"}, "failed": {"move": "failed/"}},
        }

    def steps(self):
        return [self.file("write", "${id}.json")]

    async def script(self, client):
        await super().script(client)
        await client.mkdir(self.remote / "done")
        for name in (f"{number}.json" for number in self.ids):
            await client.rename(self.remote / name, self.remote / "done" / name)

    async def is_right(self):
        return self.rows_in(self.remote / "done") == self.rows and await super().is_right()


class Upload(_SftpJob):
    title = "Upload 50 MB over SFTP"

    async def prepare(self):
        await super().prepare()
        (self.local / "large").write_bytes(self.systems.content)

    def steps(self):
        read = self.file("read", "large", format="bytes", large=True)
        return read, self.far("sftp.write", path="large", format="bytes")

    async def script(self, client):
        await client.put(self.local / "large", self.remote / "large")

    async def is_right(self):
        return (self.remote / "large").read_bytes() == self.systems.content


class Download(_SftpJob):
    title = "Download 50 MB over SFTP"

    async def prepare(self):
        await super().prepare()
        (self.remote / "large").write_bytes(self.systems.content)

    def steps(self):
        read = self.far("sftp.read", path="large", format="bytes", large=True)
        return read, self.file("write", "large", format="bytes")

    async def script(self, client):
        await client.get(self.remote / "large", self.local / "large")

    async def is_right(self):
        return (self.local / "large").read_bytes() == self.systems.content


class LookupApi(_DatabaseJob):
    title, full_count = "A lookup API", 200

    def trigger(self):
        return {"type": "http.listen", "method": "POST", "path": f"/{self.name}"}

    def steps(self):
        statement = f"SELECT id, price FROM {self.name} WHERE id = :id"
        find = self.far("sql.query", statement=statement, parameters={"id": "id"})
        return find, {"id": "answer", "type": "respond"}

    async def has_handled(self, number, response):
        return json.loads(response) == {"id": number, "price": 3 * number}


class Webhook(LookupApi):
    title, stored_price = "A webhook's upsert", "0"

    def steps(self):
        return [self.far("sql.upsert", table=self.name, match=["id"])]

    async def has_handled(self, number, _response):
        return (number, 3 * number) in (await self.systems.database.run(self.select))[0]


LOADS = (
    Upsert,
    Export,
    Lookup,
    Update,
    ExactUpdate,
    Get,
    HttpDownload,
    WriteFiles,
    ReadFiles,
    WatchFiles,
    Upload,
    Download,
)
LISTENERS = (LookupApi, Webhook)
