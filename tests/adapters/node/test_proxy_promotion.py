"""The generated load balancer files prefer a promoted standby to voters that are still ready."""

import re
import shutil
import socket
import subprocess
import threading
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.commands.config import proxy_config


def start_node(stack, name, active):
    class Handler(BaseHTTPRequestHandler):
        def do_HEAD(self):
            is_refused = self.path == "/readyz?location=active" and name not in active
            self.send_response(503 if is_refused else 200)
            self.send_header("node", name)
            self.send_header("content-length", "0")
            self.end_headers()

        def do_GET(self):
            self.do_HEAD()

        def do_POST(self):
            self.do_HEAD()

    server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
    threading.Thread(target=server.serve_forever).start()
    stack.callback(server.shutdown)
    return f"127.0.0.1:{server.server_port}"


def without_tls(program, nodes, port, folder):
    """Write the file for plain HTTP and an unprivileged user, and return the program's options."""
    text = getattr(proxy_config, program)("shop", nodes, standby=["s1"], port=port)
    text = re.sub(r"(?m)^ +((proxy_)?ssl_|default-server ssl|user |group ).*\n", "", text)
    text = re.sub(r" verifyhost \S+", "", text).replace("https://", "http://")
    text = re.sub(rf":?{port} ssl( crt \S+)?", f"127.0.0.1:{port}", text)
    file = folder / "proxy.conf"
    if program == "haproxy":
        file.write_text(text.replace("maxconn 4096", "maxconn 50"))
        return ["-db", "-f", file]
    text = re.sub(r"127\.0\.0\.1:(1744\d)", r"unix:\1", text)
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    paths = "".join(f"{kind}_temp_path {kind};" for kind in kinds)
    main = "daemon off; master_process off; pid pid; events {}"
    file.write_text(f"{main} http {{ access_log off; {paths}\n{text} }}")
    return ["-p", folder, "-e", "stderr", "-c", file]


def start_proxy(stack, command, folder):
    stack.callback(stack.enter_context(subprocess.Popen(command, cwd=folder)).kill)


@pytest.mark.slow
@pytest.mark.parametrize("program", ["haproxy", "nginx"])
async def test_requests_follow_a_promotion(program, tmp_path):
    executable = shutil.which(program) or shutil.which(program, path="/usr/sbin")
    if executable is None:
        pytest.skip(f"{program} is not installed")

    def answering_node():
        with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            connection.request("POST", "/in/pay")
            return connection.getresponse().getheader("node")

    async def is_only_on_newest():
        with suppress(ConnectionError):
            return all(answering_node() == active[-1] for _ in range(10)) or None

    with ExitStack() as stack:
        active = ["n1"]
        nodes = {name: start_node(stack, name, active) for name in ("n1", "s1")}
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        start_proxy(stack, [executable, *without_tls(program, nodes, port, tmp_path)], tmp_path)
        await poll_until(is_only_on_newest, what="requests at the primary", within_s=60)
        active.append("s1")
        await poll_until(is_only_on_newest, what="requests at the standby", within_s=60)
