"""The demo, the tutorial, HTTP and SQLite need only the dependencies of a plain install."""

import subprocess
import sys
import tomllib
from importlib import metadata
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

ROOT = Path(__file__).parents[2]
SCRIPT = """
import asyncio, importlib, pkgutil, sys
from pathlib import Path

for name in sys.argv[2:]:
    sys.modules.setdefault(name, None)  # Importing it raises ModuleNotFoundError.
for package in ("demo", "connectors.http"):
    path = importlib.import_module(f"molecule.{package}").__path__
    for module in pkgutil.walk_packages(path, f"molecule.{package}."):
        importlib.import_module(module.name)
import molecule.cli.main, molecule.gateway, molecule.node.__main__, molecule.worker.__main__
from molecule.sdk.testing import installed_components

installed_components()  # The tutorial's and the demo's steps.
from sqlalchemy.ext.asyncio import create_async_engine

async def query():
    engine = create_async_engine(f"sqlite+aiosqlite:///{sys.argv[1]}")
    async with engine.connect() as connection:
        print((await connection.exec_driver_sql("SELECT 42")).scalar())
    await engine.dispose()

import aiohttp
asyncio.run(query())
"""


def plain_distributions() -> set[str]:
    """Return the distributions that an install without extras brings, directly or not."""
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    waiting, seen = list(map(Requirement, project["dependencies"])), set()
    while waiting:
        requirement = waiting.pop()
        name = canonicalize_name(requirement.name)
        for extra in ("", *requirement.extras):
            if (name, extra) not in seen:
                seen.add((name, extra))
                needed = map(Requirement, metadata.requires(name) or ())
                waiting += [
                    r for r in needed if not r.marker or r.marker.evaluate({"extra": extra})
                ]
    return {name for name, _ in seen}


def test_the_demo_http_and_sqlite_load_without_any_optional_library(tmp_path: Path) -> None:
    plain = {*plain_distributions(), "molecule-runtime"}
    missing = [
        module
        for module, owners in metadata.packages_distributions().items()
        if plain.isdisjoint(map(canonicalize_name, owners))
    ]
    assert "pytest" in missing
    command = [sys.executable, "-c", SCRIPT, str(tmp_path / "test.db"), *missing]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.stdout == "42\n", result.stderr


def test_a_plain_install_has_postgresql_mail_sftp_excel_and_xml() -> None:
    plain, owners = plain_distributions(), metadata.packages_distributions()
    modules = ("asyncpg", "aiosmtplib", "imapclient", "asyncssh", "openpyxl", "lxml", "aiokafka")
    missing = [one for one in modules if plain.isdisjoint(map(canonicalize_name, owners[one]))]
    assert missing == ["aiokafka"]
