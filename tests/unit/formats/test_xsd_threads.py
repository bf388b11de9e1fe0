"""An XSD compiles correctly while other threads use lxml."""

import subprocess
import sys

import pytest

# Both races depend on global state, so each test needs a new interpreter.
PRELUDE = """
import os, signal, threading
from concurrent.futures import ThreadPoolExecutor
from lxml import etree
from molecule.formats.xml import schema
def xsd(body, more=""):
    return f'<schema xmlns="http://www.w3.org/2001/XMLSchema" {more}>{body}</schema>'
NUMBER = '<element name="n" type="int"/>'
def check(files, namespace=""):
    compiled = schema.XmlSchema("m", files)
    return [len(compiled.violations(f'<n xmlns="{namespace}">{v}</n>')) for v in "1x"] == [0, 1]
"""
FIRST_USE = """
def run(_):
    barrier.wait()
    return check({"m": xsd(NUMBER)})
for _ in range(30):
    if os.fork() == 0:
        signal.alarm(60)
        barrier = threading.Barrier(2)
        os._exit(not all(ThreadPoolExecutor(2).map(run, "ab")))
    assert os.wait()[1] == 0
"""
PARSE_ENDS = """
started, released, tag = threading.Event(), threading.Event(), os.sys.argv[1]
class Slow:
    def read(self, _):
        content = b"" if started.is_set() else b"<a/>"
        started.set()
        released.wait()
        return content
other = threading.Thread(target=etree.parse, args=(Slow(), etree.XMLParser()), daemon=True)
other.start()
started.wait()
schema._without_doctype = lambda text: released.set() or other.join() or text
ns = "urn:b" if tag == "import" else ""
reference = f'<{tag} schemaLocation="b" ' + (ns and f'namespace="{ns}"') + "/>"
files = {"m": xsd('<include schemaLocation="a"/>' + reference), "a": xsd("")}
assert check(files | {"b": xsd(NUMBER, ns and f'targetNamespace="{ns}"')}, ns)
"""


def run(script, *arguments):
    command = [sys.executable, "-c", PRELUDE + script, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


def test_two_threads_compile_the_first_schema():
    result = run(FIRST_USE)
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("tag", ["include", "import"])
def test_a_parse_that_ends_in_another_thread_loses_no_file(tag):
    result = run(PARSE_ENDS, tag)
    assert result.returncode == 0, result.stderr
