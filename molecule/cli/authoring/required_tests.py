"""Send a repository's test cases with a deployment if the environment requires passing tests."""

from dataclasses import replace
from pathlib import Path
from typing import Any

from molecule.cli.client import repository_files
from molecule.cli.client.api_client import ApiRequest, ClusterClient
from molecule.cli.client.failures import Failure
from molecule.model.errors import TestsRequired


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
    files = {**request.body.get("files", {}), **repository_files.encode(folder, paths)}
    return cluster.request(replace(request, body={**request.body, "files": files})).value
