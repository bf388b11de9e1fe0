"""Plugins and fixtures shared by all tests."""

import os
import random
import tempfile
from collections.abc import Iterator

import pytest
import structlog
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from molecule.cli.local import cluster_folder

# Examples are derandomized so that a commit gives the same result on every run. There are no
# deadlines because test machines are slow and shared.
settings.register_profile(
    "molecule",
    derandomize=True,
    database=None,
    deadline=None,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.load_profile("molecule")
# Hypothesis also draws the constants of every module that is imported so far, and has no setting
# for that. A test's examples would then depend on the tests that its worker ran before.
providers._get_local_constants = lambda: providers._local_constants

# By default, a logged error is printed with every local variable, which can take a minute.
structlog.dev.ConsoleRenderer.get_active().exception_formatter = structlog.dev.plain_traceback

# Many tests deploy connections to made-up hosts, or count the connections that a target receives.
os.environ["MOLECULE_NETWORK__AUTOMATIC_PROBES"] = "false"

pytest_plugins = [
    "tests.collection_gc",
    "tests.selection",  # A plugin is listed before those that import it.
    "tests.recent_changes",
    "tests.run_record",
    "tests.scheduling",
    "tests.sharding",
    "tests.skips",
    "tests.stall_tolerant_loop",
]


@pytest.fixture
def seeds(request: pytest.FixtureRequest) -> random.Random:
    """Return a source of simulation seeds that is fixed for each test.

    `./dev simulate` and `./dev chaos` explore fresh seeds.
    """
    return random.Random(request.node.name)


@pytest.fixture(scope="session", autouse=True)
def _ports() -> Iterator[None]:
    """Give each pytest worker its own set of ports.

    Otherwise a worker could take the port of a node that another worker is about to restart.
    """
    number = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
    count = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(cluster_folder, "_PORTS", cluster_folder._PORTS[number % count :: count])
        yield


@pytest.fixture(scope="session", autouse=True)
def _runtime_directory() -> Iterator[None]:
    """Keep node sockets in a temporary directory, because a killed node leaves its socket behind.

    Pytest's own temporary directory is too deep for the length limit on socket paths.
    """
    with (
        tempfile.TemporaryDirectory(prefix="molecule-tests-") as directory,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("XDG_RUNTIME_DIR", directory)
        yield


@pytest.fixture(scope="session", autouse=True)
def _state_directory(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Keep the tracebacks that tests provoke out of the developer's home folder."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.hookimpl(tryfirst=True)
def pytest_fixture_setup() -> None:
    _pin_current_test_variable()


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call() -> None:
    _pin_current_test_variable()


def _pin_current_test_variable() -> None:
    # Local nodes share a fork server only while their environment is the same, and pytest changes
    # this variable for every test. It cannot be unset, because pytest removes it after each test.
    os.environ["PYTEST_CURRENT_TEST"] = "any test"
