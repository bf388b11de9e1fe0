"""Run the reading steps of a profile in the cluster, as the steps of a draft.

Invariant: only `list`, `get` and `find` are run, by an operation that cannot send a write.
"""

import json
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final, Literal

from molecule.cli.client import polling
from molecule.cli.client.failures import Failure
from molecule.client import routes

PAGES: Final = 2
_PROCESS: Final = "connector-check"

Send = Callable[[Any], Mapping[str, Any]]
"""Sends an API request, and returns the body of its response."""


@dataclass(frozen=True, slots=True)
class Read:
    """The first pages of a step's output, and the error or the invalid setting that ended it."""

    pages: tuple[Mapping[str, Any], ...] = ()
    error: Mapping[str, str] | None = None
    response: Mapping[str, Any] | None = None
    invalid: str = ""

    @property
    def records(self) -> list[Any]:
        """The records of all pages that were read."""
        return [one for page in self.pages for one in page["values"]]

    @property
    def is_whole(self) -> bool:
        """Whether `records` is all that the step would output."""
        is_cut = any(page["count"] > len(page["values"]) for page in self.pages)
        return bool(self.pages) and not (self.error or is_cut or self.pages[-1]["has_more"])


@dataclass(slots=True)
class Account:
    """A connection in an environment, with the files that define it."""

    send: Send
    files: Mapping[str, Any]
    environment: str
    connector: str
    connection: str
    interval_s: float = 0.0
    """The time that the connection's `rate` allots to one request."""
    _next_at_s: float = 0.0

    def test(self) -> Mapping[str, Any]:
        """Test the connection."""
        names, body = (self.environment, self.connection), {"files": self.files}
        call = routes.CHECK_CONNECTION.request(f"test {self.connection}", *names, body=body)
        return self._paced(call)

    def read(
        self,
        record: str,
        action: Literal["list", "get", "find"],
        settings: Mapping[str, Any],
        **inputs: Any,
    ) -> Read:
        """Run one step. `inputs` go into its document, so that they are never read as templates."""
        step = {"id": "check", "type": f"{self.connector}.{record}.{action}"}
        step |= {"connection": self.connection, **settings, **{x: f"${{{x}}}" for x in inputs}}
        process = {"molecule": 2, "process": _PROCESS, "trigger": {"type": "manual"}}
        text = json.dumps({**process, "steps": [step]}, ensure_ascii=False)
        body = {
            "environment": self.environment,
            "process": _PROCESS,
            "files": {**self.files, f"processes/{_PROCESS}.yaml": text},
            "step": "check",
            "documents": [inputs],
            "pages": PAGES,
        }
        ran = self._paced(routes.RUN_DRAFT_STEP.request(f"run {step['type']}", body=body))
        if errors := [one for one in ran["findings"] if one["severity"] == "error"]:
            first = next((x for x in errors if not x["file"].startswith("processes/")), None)
            if first is not None:
                why = f"{first['path']}: {first['message']}"
                raise Failure(f"{first['file']} has an error", why=why, hint=first["fix"])
            return Read(invalid=errors[0]["message"])
        if ran.get("withheld"):
            hint = "run the command with the site's own context"
            raise Failure("the site withholds the records that the check compares", hint=hint)
        if not (ran.get("pages") or ran["error"]):
            raise Failure("the cluster returned no pages", hint="upgrade all of its nodes")
        return Read(tuple(ran.get("pages") or ()), ran["error"], ran.get("response"))

    def _paced(self, call: Any) -> Mapping[str, Any]:
        # The requests of a draft do not pass the cluster's rate limiter.
        polling.pause(max(0.0, self._next_at_s - time.monotonic()))
        result = self.send(call)
        self._next_at_s = time.monotonic() + self.interval_s * (result.get("calls") or 1)
        return result
