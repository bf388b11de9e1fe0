"""Send a repository's test cases with a deployment, to be checked and saved."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from molecule.cli.client import output, repository_files
from molecule.cli.client.api_client import ApiRequest, ClusterClient
from molecule.cli.client.failures import Failure
from molecule.model.errors import InvalidInput, LimitExceeded, TestsRequired
from molecule.model.operations.deployments import SAVED_TESTS_BYTES_MAX


def deploy(cluster: ClusterClient, request: ApiRequest, folder: Path) -> Any:
    """Send a deployment and return its result. Repeat it with `tests/` if the cluster asks."""
    try:
        return cluster.request(request).value
    except Failure as failure:
        if failure.problem != TestsRequired.code:
            raise
        paths = list(repository_files.files_under(folder, "tests"))
        if not paths:
            raise
    return cluster.request(_with_files(request, folder, paths)).value


def deploy_and_save(cluster: ClusterClient, request: ApiRequest, folder: Path) -> Any:
    """Send a deployment with `tests/`, or like `deploy` if the tests cannot be sent."""
    try:
        paths = list(repository_files.files_under(folder, "tests"))
        is_small = sum(path.stat().st_size for path in paths) <= SAVED_TESTS_BYTES_MAX
        complete = _with_files(request, folder, paths) if is_small else None
    except Failure:
        complete = None
    try:
        if complete is not None:
            return cluster.request(complete).value
    except Failure as failure:
        if complete == request or failure.problem not in (LimitExceeded.code, InvalidInput.code):
            raise
    result = deploy(cluster, request, folder)
    output.print_status("tests/ is too large or unreadable, so it is not saved with the processes")
    return result


def _with_files(request: ApiRequest, folder: Path, paths: list[Path]) -> ApiRequest:
    files = {**request.body.get("files", {}), **repository_files.encode(folder, paths)}
    return replace(request, body={**request.body, "files": files})
