"""The context `kubernetes:NAMESPACE`, with a program that stands in for kubectl."""

import base64
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from molecule.client import context_file, kubernetes_release
from molecule.client.errors import ContextError

pytestmark = pytest.mark.slow

KUBECTL = """#!/bin/sh
cd "$(dirname "$0")"
case "$2 $3" in
  "get statefulsets") cat statefulsets.json ;;
  "get secret") cat "$4.json" 2>&- || { echo "secrets \\"$4\\" is forbidden" >&2; exit 1; } ;;
  port-forward*)
    echo "$$ $1 $4 $5" >> forwards
    [ ! -e "$4.pending" ] || { echo "error: $4 is not running"; exit 1; }
    echo "Forwarding from 127.0.0.1"; exec sleep 600 ;;
esac
"""
CLIENT = """
import json, sys
from pathlib import Path
from molecule.client import context_file
context = context_file.find(Path(sys.argv[1]), start=Path())
print(json.dumps([context.urls, str(context.ca), context.token()]), flush=True)
sys.stdin.read()
"""


def stateful_set(release, *extra_volumes):
    volumes = [
        {"name": "ca", "secret": {"secretName": "authority"}},
        {"name": "admin-token", "projected": {"sources": [{"secret": {"name": "admin"}}]}},
        *({"name": name} for name in extra_volumes),
    ]
    metadata = {"name": f"{release}-molecule", "labels": {"app.kubernetes.io/instance": release}}
    return {
        "metadata": metadata,
        "spec": {"replicas": 3, "template": {"spec": {"volumes": volumes}}},
    }


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    (tmp_path / "kubectl").write_text(KUBECTL)
    (tmp_path / "kubectl").chmod(0o755)
    for name, key, value in (("authority", "tls.crt", b"PEM"), ("admin", "token", b"secret\n")):
        secret = {"data": {key: base64.b64encode(value).decode()}}
        (tmp_path / f"{name}.json").write_text(json.dumps(secret))
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.delenv("MOLECULE_TOKEN", raising=False)
    kubernetes_release.connect.cache_clear()

    def with_releases(*items):
        (tmp_path / "statefulsets.json").write_text(json.dumps({"items": items}))
        return tmp_path

    return with_releases


def forwards(folder):
    return [line.split() for line in (folder / "forwards").read_text().splitlines()]


def wait_for(condition):
    end_s = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end_s
        time.sleep(0.05)


def is_running(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


def test_each_voter_keeps_its_port_and_nothing_outlives_the_command(cluster):
    folder = cluster(stateful_set("shop"), stateful_set("other"))
    (folder / "shop-molecule-2.pending").touch()
    command = [sys.executable, "-c", CLIENT, "kubernetes:sales/shop"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        urls, ca, token = json.loads(client.stdout.readline())
        assert (Path(ca).read_text(), token) == ("PEM", "secret")
        wait_for(lambda: len(forwards(folder)) > 3)
        client.stdin.close()

    assert {tuple(words[1:]) for words in forwards(folder)} == {
        ("--namespace=sales", f"shop-molecule-{n}", f"{url.rpartition(':')[2]}:7443")
        for n, url in enumerate(urls)
    }
    wait_for(lambda: not any(is_running(words[0]) for words in forwards(folder)))
    assert not Path(ca).parent.exists()


@pytest.mark.parametrize(
    ("source", "releases", "why"),
    [
        ("kubernetes:sales", [], "the namespace has no Molecule release"),
        ("kubernetes:sales", [stateful_set("a"), stateful_set("b")], "has the releases a, b"),
        ("kubernetes:sales/c", [stateful_set("a")], "has the releases a"),
        ("kubernetes:sales", [stateful_set("a", "gateway")], "certificate for its public name"),
        ("kubernetes:--server=x", [], "the form is not valid"),
    ],
)
def test_an_unusable_target_is_explained(cluster, source, releases, why):
    cluster(*releases)

    with pytest.raises(ContextError) as raised:
        context_file.load(Path(source))

    assert why in raised.value.why


def test_a_refusal_of_kubernetes_is_shown_before_any_port_is_forwarded(cluster):
    folder = cluster(stateful_set("a"))
    (folder / "admin.json").unlink()

    with pytest.raises(ContextError) as raised:
        context_file.load(Path("kubernetes:sales"))

    assert raised.value.why == 'secrets "admin" is forbidden'
    assert not (folder / "forwards").exists()
