"""A real S3 server (SeaweedFS) with a bucket named `lake`."""

import asyncio
import json
import shutil
import subprocess
import tempfile
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from tests.connectors.programs import Program
from tests.ports import free_ports

if TYPE_CHECKING:
    from obstore.store import S3Store

KEY = "tester"
SECRETS = {"env:S3_SECRET": "a-test-only-word", "env:WRONG": "another-word"}
READER = "reader"
"""The access key of a read-only user."""
_SECRET = SECRETS["env:S3_SECRET"]
_RIGHTS = {KEY: ["Admin"], READER: ["Read:lake", "List:lake"]}
_IDENTITIES = {
    "identities": [
        {
            "name": name,
            "credentials": [{"accessKey": name, "secretKey": _SECRET}],
            "actions": actions,
        }
        for name, actions in _RIGHTS.items()
    ]
}
_PARTS = ("master", "volume", "filer", "s3")
_PROBES = ("first", "second")


@dataclass
class Server:
    """An S3 server whose program tests can kill and restart."""

    program: Program
    catalog: str = ""
    """The URL of the Iceberg REST catalog, whose tables are in the bucket `warehouse`."""

    @property
    def endpoint(self) -> str:
        return f"http://127.0.0.1:{self.program.port}"

    def settings(self, **more: Any) -> str:
        """Return the settings of a connection to the prefix `in`. None removes a setting."""
        fields = {
            "url": "s3://lake/in",
            "endpoint": self.endpoint,
            "tls": "off",
            "access_key": KEY,
            "credential": "env:S3_SECRET",
            **more,
        }
        return json.dumps({name: value for name, value in fields.items() if value is not None})

    def bucket(self, prefix: str = "in") -> "S3Store":
        """Return an independent client for the bucket."""
        return _bucket(self.program.port, prefix)


@asynccontextmanager
async def running(*, iceberg: bool = False) -> AsyncIterator[Server]:
    """Run a new server, or skip the test if it is not installed."""
    found = shutil.which("weed")
    if found is None:
        pytest.skip("weed is not installed (conda-forge: seaweedfs)")
    folder = Path(tempfile.mkdtemp(prefix="molecule-weed-"))
    (folder / "data").mkdir()
    (folder / "identities.json").write_text(json.dumps(_IDENTITIES))
    found_ports = iter(free_ports(2 * len(_PARTS) + 1))
    ports = {part: (next(found_ports), next(found_ports)) for part in _PARTS}
    catalog_port = next(found_ports) if iceberg else 0
    command = (found, *_arguments(ports), f"-s3.port.iceberg={catalog_port}")
    server = Server(Program(command, folder, ports["s3"][0], _answers))
    try:
        await server.program.start()
        if iceberg:
            await asyncio.to_thread(_create_table_bucket, found, *ports["master"])
            server.catalog = f"http://127.0.0.1:{catalog_port}"
        yield server
    finally:
        await server.program.kill()
        shutil.rmtree(folder, ignore_errors=True)
        for part, (_, inner) in ports.items():
            Path(f"/tmp/seaweedfs-{part}-grpc-{inner}.sock").unlink(missing_ok=True)


def _create_table_bucket(weed: str, port: int, grpc_port: int) -> None:
    subprocess.run(
        [weed, "shell", f"-master=127.0.0.1:{port}.{grpc_port}"],
        input=b"s3tables.bucket -create -name warehouse -account admin\n",
        capture_output=True,
        check=True,
        timeout=120,
    )


def _arguments(ports: Mapping[str, tuple[int, int]]) -> list[str]:
    arguments = ["server", "-dir=data", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3"]
    arguments += ["-volume.max=64", "-master.volumeSizeLimitMB=64", "-master.telemetry=false"]
    arguments += ["-s3.config=identities.json"]
    arguments += ["-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock"]
    for part, (outer, inner) in ports.items():
        arguments += [f"-{part}.port={outer}", f"-{part}.port.grpc={inner}"]
    return arguments


async def _answers(port: int) -> bool:
    """Check that the server accepts writes.

    A new server accepts one object immediately but the second only ten seconds later. After a
    crash, it serves reads long before it accepts writes.
    """
    bucket = _bucket(port, "")
    for name in _PROBES:
        await bucket.put_async(name, b"is there")
    return True


def _bucket(port: int, prefix: str) -> "S3Store":
    from obstore.store import S3Store

    return S3Store(
        "lake",
        prefix=prefix or None,
        config={
            "endpoint": f"http://127.0.0.1:{port}",
            "region": "us-east-1",
            "access_key_id": KEY,
            "secret_access_key": _SECRET,
        },
        client_options={"allow_http": True, "timeout": "60s"},
        retry_config={"max_retries": 0},
    )
