"""Sign, transfer and install bundles under a temporary prefix, without a service manager."""

import random

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from molecule import __version__
from molecule.cli.server import upgrade_installer
from molecule.hybrid.upgrades.bundle_store import PART_BYTES, BundleStore
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.upgrades import UpgradeOrder
from molecule.support import bundle_signatures, release_folder
from tools.release import archives, dependencies
from tools.release.programs import ReleaseError

KEY, OTHER_KEY = (Ed25519PrivateKey.from_private_bytes(bytes([n]) * 32) for n in (1, 2))
TRUSTED = bundle_signatures.public_key(KEY)


class Server:
    """An installation whose node is healthy unless its build is `broken`."""

    def __init__(self, folder):
        self.data, self.started = folder / "data", []
        self.link = True
        self.releases = release_folder.ReleaseFolder(folder / "molecule")
        self.build, self.has_run = self.releases.program / "build", folder / "installer-has-run"
        (self.data / "bundles").mkdir(parents=True)
        self.releases.program.mkdir()
        self.build.write_text("first")
        upgrade_installer.prepare_folder(self.releases)
        self.releases.keys_file.write_text(TRUSTED)

    def stop(self):
        self.started.append("stop")

    def start(self):
        self.started.append(build := self.build.read_text())
        assert self.releases.is_on_trial() is (build != "first")
        if build == "power failure":
            raise SystemExit
        return build != "broken"

    def wait_for_link(self):
        if self.build.read_text() == "cannot dial":
            return False
        return self.link

    def receive(self, build, *, key=KEY, version=__version__, at_ms=10, exit_code=0):
        script = (
            f"import sys; open({str(self.has_run)!r}, 'w').close()\n"
            f"with open(sys.argv[1] + '/build', 'w') as file: file.write({build!r})\n"
            f"sys.exit({exit_code})"
        )
        with (path := self.data / "new").open("wb") as file:
            archives.write_tar(file, "bundle", {"install.py": script})
        signature = bundle_signatures.sign(path, version, key, at_ms)
        path.rename(self.data / "bundles" / signature.sha256)
        return signature

    def install(self, signature):
        request = self.data / release_folder.REQUEST
        request.write_text(UpgradeOrder(attempt="a", bundle=signature).model_dump_json())
        upgrade_installer.handle_request(self.data, self.releases, self)
        assert not request.exists()
        return self.releases.last_failure().error


@pytest.fixture
def server(tmp_path):
    return Server(tmp_path)


def test_the_installer_keeps_the_current_and_the_previous_build(server):
    for build in ("second", "third"):
        assert server.install(signature := server.receive(build)) == ""
    assert server.started == ["stop", "second", "stop", "third"]
    assert server.releases.installed() == signature
    assert {path.read_text() for path in server.releases.path.glob("*/build")} == {
        "second",
        "third",
    }
    assert "signed before" in server.install(server.receive("second", at_ms=9))


@pytest.mark.parametrize(
    ("options", "edit", "error"),
    [
        ({"key": OTHER_KEY}, {}, "does not trust"),
        ({"key": OTHER_KEY}, {"key": TRUSTED}, "signature is invalid"),
        ({"version": "0.6.0"}, {"version": __version__}, "signature is invalid"),
        ({}, {"signed_at_ms": 11}, "signature is invalid"),
        ({"version": "0.6.0"}, {}, "is older"),
        ({"version": "9.1.0"}, {}, "skips a release"),
    ],
)
def test_the_installer_checks_the_signature_itself(server, options, edit, error):
    assert error in server.install(server.receive("new", **options).model_copy(update=edit))
    assert (server.has_run.exists(), server.started) == (False, [])


def test_a_changed_bundle_is_not_run(server):
    signature = server.receive("new")
    path = server.data / "bundles" / signature.sha256
    path.write_bytes(path.read_bytes().replace(b"'new'", b"'bad'"))
    assert "does not match" in server.install(signature)
    assert not server.has_run.exists()


def test_a_failed_installer_leaves_the_node_running(server):
    assert "installer failed" in server.install(server.receive("new", exit_code=1))
    assert (server.build.read_text(), server.started) == ("first", [])


def test_an_unhealthy_node_is_rolled_back(server):
    assert "rolled back;" in server.install(server.receive("broken"))
    assert server.started == ["stop", "broken", "stop", "first"]
    assert server.releases.installed() is None


def test_a_node_that_cannot_reach_the_hub_is_rolled_back(server):
    error = server.install(server.receive("cannot dial"))
    assert "could not reach the hub with the bundle" in error
    assert "was rolled back;" in error
    assert server.started == ["stop", "cannot dial", "stop", "first"]
    assert server.releases.installed() is None


def test_a_node_is_not_restarted_while_the_link_is_down(server):
    server.link = False
    assert "link to the hub was down" in server.install(server.receive("new"))
    assert (server.build.read_text(), server.started) == ("first", [])


def test_a_node_that_does_not_dial_needs_no_link(server):
    server.link = None
    assert server.install(server.receive("cannot dial")) == ""


def test_an_interrupted_upgrade_is_rolled_back(server):
    signature = server.receive("power failure")
    with pytest.raises(SystemExit):
        server.install(signature)
    assert (server.data / release_folder.REQUEST).exists()
    assert "interrupted" in server.install(signature)
    assert server.started[-1] == "first"


async def test_a_download_resumes_after_a_restart(server, tmp_path):
    signature = server.receive(random.Random(1).randbytes(PART_BYTES).hex())
    offsets = []

    async def fetch(request):
        offsets.append(request.offset)
        return BundleStore(server.data).read(request)

    while await BundleStore(tmp_path).fetch_part(signature, fetch):
        BundleStore(tmp_path).append(signature.sha256, signature.size_bytes, 0, b"repeated")
    assert offsets == [0, PART_BYTES, 2 * PART_BYTES]
    assert archives.sha256(tmp_path / "bundles" / signature.sha256) == signature.sha256


def test_a_download_with_another_digest_is_dropped(tmp_path):
    with pytest.raises(InvalidInput):
        BundleStore(tmp_path).append("0" * 64, 3, 0, b"abc")
    assert BundleStore(tmp_path).received_bytes("0" * 64) == 0


def test_a_plugin_is_added_to_a_release_but_replaces_no_package(tmp_path):
    wheel = tmp_path / "acme_erp-1.2-py3-none-any.whl"
    wheels = dependencies.with_plugins({}, [wheel])
    assert {package.name: path for package, path in wheels.items()} == {"acme-erp": wheel}
    with pytest.raises(ReleaseError, match="already has acme-erp"):
        dependencies.with_plugins(wheels, [wheel])
