"""The processes of two environments keep running after an upgrade, which then separates them."""

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.upgrade import releases
from tests.upgrade.single_node import running_node

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

SECRET = "a-test-only-word"
STEPS = [
    {"type": "http.download", "connection": "api", "url": "${link}", "to_connection": "own"}
    | {"to": "${name}"},
    {"type": "http.request", "connection": "api", "path": "/${name}", "output": "keep"},
    {"type": "file.write", "connection": "shared", "path": "${name}"}
    | {"content": "<html>${text}</html>"},
]


class Echo(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append((self.path, self.headers["Authorization"]))
        self.send_response(200)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"ok")


@contextmanager
def server():
    with ThreadingHTTPServer(("127.0.0.1", 0), Echo) as made:
        made.seen, made.host = [], f"127.0.0.1:{made.server_port}"
        threading.Thread(target=made.serve_forever, daemon=True).start()
        try:
            yield made
        finally:
            made.shutdown()


def test_an_upgrade_keeps_two_environments_running_and_apart(tmp_path):
    for name in ("dev", "prod", "shared"):
        (tmp_path / name).mkdir()

    def node(source):
        return running_node(source, tmp_path / "node", variables={"WORD": SECRET})

    def apply(environment, own, token=""):
        api_settings = {"base_url": f"http://{target.host}", "proxy": "none"}
        if environment == "prod":
            api_settings |= {"auth": {"type": "bearer"}, "credential": "env:WORD"}
        settings = {"api": api_settings}
        settings |= {"own": {"root": f"{tmp_path}/{own}"}, "shared": {"root": f"{tmp_path}/shared"}}
        steps = [{"id": f"s{at}", **step} for at, step in enumerate(STEPS)]
        files = {
            "processes/job.yaml": {"molecule": 2, "process": "job", "steps": steps},
            f"environments/{environment}.yaml": {
                "environment": environment,
                "connections": settings,
            },
        }
        for name in settings:
            connector = "http" if name == "api" else "file"
            files[f"connections/{name}.yaml"] = {"connection": name, "connector": connector}
        texts = {path: json.dumps(content) for path, content in files.items()}
        return api.send("POST", f"apply?environment={environment}", {"files": texts}, token=token)

    def run(environment, name, linked, text="Ada"):
        document = {"name": name, "text": text, "link": f"http://{linked.host}/{name}"}
        body = {"process": "job", "environment": environment, "input": document}
        return api.call("POST", "executions?wait=60s", body, key=name)

    def deliver(when):
        for environment, linked in (("dev", target), ("prod", links)):
            name = f"{environment}-{when}"
            ended = run(environment, name, linked)
            assert ended["state"] == "COMPLETED", ended
            assert (tmp_path / environment / name).read_text() == "ok"
            assert "<html>Ada</html>" in (tmp_path / "shared" / name).read_text()
        assert target.seen[-1] == (f"/prod-{when}", f"Bearer {SECRET}")
        assert links.seen[-1] == (f"/prod-{when}", None)

    with server() as target, server() as links:
        with node(releases.shared_source("0.8.0")) as api:
            for environment in ("dev", "prod"):
                assert (applied := apply(environment, environment)).is_success, applied.text
            deployer = {"name": "deployer", "role": "deployer", "environment": "dev"}
            token = api.call("POST", "tokens", deployer)["token"]
            deliver("before")
        with node(releases.ROOT) as api:
            checks = {one["check"]: one["told"] for one in api.get("upgrade/preflight")["checks"]}
            assert links.host in checks["computed addresses of prod"]
            assert "computed addresses of dev" not in checks
            shared = api.call("POST", "upgrade/finalize", {})["shared"]
            assert shared == [
                f"dev and prod share the host {target.host}",
                f"dev and prod share the path {tmp_path}/shared",
            ]
            assert f"would newly reach the path {tmp_path}/prod" in apply("dev", "prod", token).text
            assert apply("dev", "dev", token).is_success
            deliver("after")
            assert "dev has no grant" in str(run("dev", "other", links))
            assert len(links.seen) == 2
            assert "write ${$raw(text)}" in str(run("dev", "markup", target, "a<br>b"))
    assert not list((tmp_path / "prod").glob("dev-*"))
