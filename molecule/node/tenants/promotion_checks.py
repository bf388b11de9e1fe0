"""Run the tests, the lint and the owner check of a promotion rule in a subprocess.

The subprocess keeps users' expressions off the node's event loop, and can be killed on a timeout.
"""

import asyncio
import base64
import subprocess
from collections.abc import Mapping, Sequence
from typing import Final

import orjson
import structlog

from molecule.config import Limits
from molecule.model.errors import ChecksFailed, TestsRequired
from molecule.support import child_processes

_log = structlog.get_logger()

_MODULE: Final = "molecule.rehearsal.promotion_check"
_LISTED_MAX: Final = 20


class VersionChecker:
    """Runs one check at a time on this node."""

    def __init__(self, limits: Limits) -> None:
        self._limits = limits
        self._turn = asyncio.Lock()

    async def require(
        self,
        environment: str,
        checks: Sequence[str],
        packages: Sequence[bytes],
        files: Mapping[str, bytes],
    ) -> None:
        """Raise `ChecksFailed` unless all packages pass. The test cases are taken from `files`."""
        tests = {path: text for path, text in files.items() if path.startswith("tests/")}
        if "tests" in checks and not tests:
            raise TestsRequired(
                f"{environment} requires passing process tests, but the request has no files "
                "under tests/"
            )
        if problems := await self.problems(checks, packages, tests):
            unlisted = len(problems) - _LISTED_MAX
            lines = [*problems[:_LISTED_MAX], *([f"and {unlisted} more"] if unlisted > 0 else [])]
            summary = f"the change does not meet the promotion rule of {environment}:"
            raise ChecksFailed("\n".join([summary, *lines]))

    async def problems(
        self, checks: Sequence[str], packages: Sequence[bytes], tests: Mapping[str, bytes]
    ) -> list[str]:
        """Return the reasons why the packages fail the checks."""
        async with self._turn:
            return await asyncio.to_thread(self._run, checks, packages, tests)

    def _run(
        self, checks: Sequence[str], packages: Sequence[bytes], tests: Mapping[str, bytes]
    ) -> list[str]:
        request = {
            "checks": checks,
            "packages": [package.decode() for package in packages],
            "files": {path: base64.b64encode(text).decode() for path, text in tests.items()},
            "limits": self._limits.model_dump(mode="json"),
        }
        # The gateway waits for `worker_reply_ms_max`, which also has to cover the build.
        timeout_s = self._limits.worker_reply_ms_max * 3 // 4_000
        try:
            with child_processes.running(["-m", _MODULE]) as child:
                output, errors = child.communicate(orjson.dumps(request), timeout_s)
        except subprocess.TimeoutExpired:
            advice = "deploy fewer processes at a time, or raise worker_reply_ms_max"
            return [f"the checks did not finish within {timeout_s} s ({advice})"]
        if child.returncode != 0:
            trace = errors.decode(errors="replace").strip()
            _log.error("promotion_checks_crashed", exit=child.returncode, error=trace)
            cause = " ".join(trace.splitlines()[-1:]) or child.returncode
            return [f"the checks crashed: {cause} (the node's log has the traceback)"]
        problems: list[str] = orjson.loads(output)
        return problems
