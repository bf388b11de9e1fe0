"""A designer on Windows or macOS signs in to a cluster on Linux, and works with it."""

import http.cookiejar
import json
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request

import pytest

from molecule.client import routes
from tests.portability.laptop import IS_SIMULATED, Laptop

pytestmark = [
    pytest.mark.slow,
    pytest.mark.cluster,
    pytest.mark.xdist_group("portability"),
    pytest.mark.skipif(not IS_SIMULATED, reason="the node needs Linux"),
]

PASSWORD = "żółw-Überseeisch-東京-41"
REPOSITORY = {
    "environments/dev.yaml": "environment: dev\n",
    "processes/greet.yaml": """\
molecule: 2
process: greet
trigger: {type: manual}
steps:
  - {id: greet, type: map, to: {text: "'Cześć ' & name"}}
""",
}
CLIENT = """
import asyncio, molecule

with molecule.Client() as client:
    result = client.submit("greet", {"name": "Łukasz"}, wait=120)
    assert list(result.documents) == [{"text": "Cześć Łukasz"}]

async def main():
    async with molecule.AsyncClient() as client:
        result = await client.submit("greet", {"name": "A"}, wait=120)
        assert list(result.documents) == [{"text": "Cześć A"}]

asyncio.run(main())
"""
CONSOLE = """
import sys
from molecule.cli.console import build
from molecule.cli.main import main

build.needs_build = lambda: False  # The pages are not needed, and building them is slow.
sys.exit(main(["console", "--print-url"]))
"""


def on_linux(folder, *arguments, stdin=""):
    command = [sys.executable, "-m", "molecule", *arguments]
    result = subprocess.run(
        command, cwd=folder, input=stdin.encode(), capture_output=True, timeout=300, check=False
    )
    assert result.returncode == 0, result.stderr.decode()
    return result.stdout.decode()


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    folder = tmp_path_factory.mktemp("server")
    try:
        on_linux(folder, "up", "--nodes=1", "--timing-profile=relaxed")
        on_linux(folder, "user", "create", "zoe", "--role=admin", stdin=PASSWORD)
        yield folder
    finally:
        on_linux(folder, "down")


def read_through_console(laptop: Laptop, path: str):
    command = [sys.executable, "-c", CONSOLE]
    with subprocess.Popen(
        command, cwd=laptop.home, env=laptop.environ, stdout=subprocess.PIPE
    ) as console:
        try:
            link = console.stdout.readline().decode().strip()
            browser = urllib.request.build_opener(
                urllib.request.ProxyHandler({}),
                urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()),
            )
            # The link leads to the console's first page, which may not be built.
            try:
                browser.open(link, timeout=120).close()
            except urllib.error.HTTPError as error:
                error.close()
            with browser.open(urllib.parse.urljoin(link, path), timeout=120) as response:
                return json.load(response)
        finally:
            console.kill()


def test_a_designer_signs_in_deploys_and_runs_a_process(laptop, server):
    url = json.loads((server / ".molecule/context.json").read_bytes())["urls"][0]
    is_windows = laptop.platform == "win32"
    piped = f"\ufeff{PASSWORD}\r\n" if is_windows else f"{PASSWORD}\n"
    ca = server / ".molecule/ca.pem"
    laptop.molecule("login", "zoe", "--url", url, "--ca", ca, stdin=piped.encode())

    for name, text in REPOSITORY.items():
        for folder, newline in ((laptop.home, "\r\n" if is_windows else "\n"), (server, "\n")):
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(text, encoding="utf-8", newline=newline)
    laptop.molecule("apply", "-f", ".", "--environment=dev")
    # The same commit, checked out on Linux, is the same version. A change would exit with 4.
    on_linux(server, "apply", "-f", ".", "--environment=dev", "--plan")

    submit = ("execution", "submit", "greet", "--file=-", "--wait=120s", "-o", "json")
    assert "Cześć 東京" in laptop.molecule(*submit, stdin='{"name": "東京"}'.encode())
    laptop.molecule("export", "-f", "copy", "--environment=dev")
    exported = (laptop.home / "copy/processes/greet.yaml").read_bytes()
    assert exported == REPOSITORY["processes/greet.yaml"].encode()
    assert "n1" in laptop.molecule("cluster", "status")
    laptop.python("-c", CLIENT)
    assert read_through_console(laptop, routes.GET_CALLER.path())["name"].endswith("zoe")
    assert "signed out" in laptop.molecule("logout")
