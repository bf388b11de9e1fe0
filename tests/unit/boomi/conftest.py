import asyncio
import base64
from dataclasses import asdict

import pytest

from molecule.cli.authoring import run_tests
from molecule.component.registry import discover
from molecule.config import Limits
from molecule.model.codec import lossless_json
from molecule.rehearsal import suite


@pytest.fixture(autouse=True)
def _run_cases_in_process(monkeypatch):
    """Save the second that `process test` needs to start its runner."""

    def run(request):
        options = dict(request)
        files = {path: base64.b64decode(text) for path, text in options.pop("files").items()}
        report = asyncio.run(suite.run(files, discover(), Limits(), **options))
        return lossless_json.loads_stored(lossless_json.dumps(asdict(report)))

    monkeypatch.setattr(run_tests, "_run_cases", run)
