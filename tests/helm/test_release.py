"""The parts of `./dev release`, with tiny wheels. `./dev release --verify` checks a real one."""

import json
import subprocess
import sys
import zipfile

import pytest

from tests.helm.chart import render
from tools.release import archives, artifacts, dependencies, sbom
from tools.repository import ROOT

LOCK = """\
backport==1.0 ; python_full_version < '3.11.3' \\
    --hash=sha256:aa
    # via client
client==1.0 \\
    --hash=sha256:bb
    # via
    #   product (pyproject.toml)
    #   tester
windows==1.0 ; sys_platform == 'win32' \\
    --hash=sha256:cc
    # via client
"""


def wheel(folder, name, code=""):
    path, info = folder / f"{name}-1.0-py3-none-any.whl", f"{name}-1.0.dist-info"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(f"{name}.py", code)
        archive.writestr(
            f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\nLicense: MIT\n"
        )
        archive.writestr(
            f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"
        )
        archive.writestr(f"{info}/RECORD", f"{name}.py,,\n{info}/METADATA,,\n{info}/WHEEL,,\n")
    return path


def unpack_bundle(folder, code=""):
    artifacts.write_bundle(folder / "bundle.tar", [wheel(folder, "product", code)])
    subprocess.run(["tar", "-xf", "bundle.tar"], cwd=folder, check=True)
    return folder / "bundle"


def install(bundle, into):
    command = [sys.executable, bundle / "install.py", into]
    return subprocess.run(command, capture_output=True, text=True, check=False, umask=0o027)


def test_a_bundle_serves_every_patch_release_of_its_python():
    assert [each.requirement for each in dependencies.select(LOCK, "3.11")] == [
        "backport==1.0 --hash=sha256:aa",
        "client==1.0 --hash=sha256:bb",
    ]
    assert [each.name for each in dependencies.select(LOCK, "3.12")] == ["client"]


def test_the_image_of_a_bundle_needs_only_its_base(tmp_path):
    dockerfile = (unpack_bundle(tmp_path) / "Dockerfile").read_text()
    images = {line.split()[1] for line in dockerfile.splitlines() if line.startswith("FROM ")}
    assert images == {"${BASE}"}
    assert "pip wheel" not in dockerfile


def test_the_most_demanding_wheel_sets_the_glibc_version():
    tags = ("any", "manylinux_2_5_x86_64.manylinux_2_34_x86_64", "manylinux_2_28_x86_64")
    assert artifacts.oldest_glibc([ROOT / f"a-1-py3-none-{tag}.whl" for tag in tags]) == [2, 28]


def test_the_sbom_links_wheels_and_shipped_npm_packages(tmp_path):
    wheels = {each: wheel(tmp_path, each.name) for each in dependencies.select(LOCK, "3.11")}
    npm_lock = json.loads((ROOT / "console/package-lock.json").read_bytes())
    document = sbom.document(wheel(tmp_path, "product"), wheels, npm_lock)
    components = {each["bom-ref"]: each for each in document["components"]}
    graph = {each["ref"]: set(each["dependsOn"]) for each in document["dependencies"]}
    assert graph["client"] == {"backport"}
    assert {"client", "node_modules/react"} <= graph["product"]
    assert set().union(*graph.values()) <= set(components)
    assert "node_modules/eslint" not in components
    assert components["client"]["purl"] == "pkg:pypi/client@1.0"
    assert components["client"]["hashes"][0]["content"] == archives.sha256(
        next(tmp_path.glob("client*"))
    )


@pytest.mark.slow
def test_a_rebuild_replaces_the_installation_and_an_altered_wheel_does_not(tmp_path):
    for code in ("first = 1", "second = 2"):
        bundle = unpack_bundle(tmp_path, code)
        result = install(bundle, tmp_path / "env")
        assert result.returncode == 0, result.stderr
    wheel(bundle / "wheels", "product", "altered = 3")
    assert "unpack the bundle again" in install(bundle, tmp_path / "env").stderr
    assert next(tmp_path.glob("env/lib/*/site-packages/product.py")).read_text() == "second = 2"
    assert all(path.stat().st_mode & 0o004 for path in (tmp_path / "env").rglob("*"))


@pytest.mark.parametrize(
    ("target", "message"),
    [
        ({"python": "3.99"}, "needs Python 3.99"),
        ({"machine": "s390x"}, "needs s390x"),
        ({"glibc": [9, 1]}, "glibc 9.1 or newer"),
        ({}, "neither empty nor a virtual environment"),
    ],
)
def test_the_installer_refuses_the_wrong_machine_or_folder(tmp_path, target, message):
    file = unpack_bundle(tmp_path) / "platform.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | target))
    result = install(file.parent, tmp_path)
    assert result.returncode == 1
    assert message in result.stderr
    assert not (tmp_path / "bin").exists()


def test_the_installer_refuses_an_early_patch_release(tmp_path):
    installer, folder = unpack_bundle(tmp_path) / "install.py", tmp_path / "env"
    program = (
        "import runpy, sys; sys.version_info = (*sys.version_info[:2], 4); del sys.argv[0]; "
        "runpy.run_path(sys.argv[0], run_name='__main__')"
    )
    command = [sys.executable, "-c", program, str(installer), str(folder)]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "needs Python 3.14.5 or newer" in result.stderr
    assert not folder.exists()


@pytest.mark.server
def test_the_packaged_chart_renders_like_its_sources(tmp_path):
    values = {"monitoring": {"rules": True, "dashboards": True}}
    assert render(values, chart=artifacts.write_chart(tmp_path)) == render(values)
