"""Read a test request as JSON from standard input, and write the report to standard output."""

# First, to keep unneeded modules from loading and to defer garbage collection.
from molecule.telemetry import startup_tuning  # noqa: F401

# isort: split
import asyncio
import base64
import contextlib
import gc
import sys
from dataclasses import asdict

import orjson

from molecule.component.registry import discover_lazily
from molecule.config import Limits
from molecule.model.codec import lossless_json
from molecule.rehearsal import suite


def main() -> int:
    """Run the request `{files: {path: base64}, only, crash_everywhere}` and print its report."""
    request = orjson.loads(sys.stdin.buffer.read())
    files = {path: base64.b64decode(content) for path, content in request["files"].items()}
    # A log line or a plug-in's `print` would corrupt the report.
    with contextlib.redirect_stdout(sys.stderr):
        report = asyncio.run(
            suite.run(
                files,
                discover_lazily(),
                Limits(),
                only=request.get("only", ""),
                crash_everywhere=request.get("crash_everywhere", False),
            )
        )
    sys.stdout.buffer.write(lossless_json.dumps(asdict(report)))
    gc.freeze()  # Python would otherwise search every module for garbage while it exits.
    return 0


if __name__ == "__main__":
    sys.exit(main())
