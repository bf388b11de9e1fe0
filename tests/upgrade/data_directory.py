"""The scenario behind a release's recorded data directory.

`populate` leaves finished and unfinished work on a node. After a restart, `read_back` fetches what
is stored and `continue_work` finishes the rest. The recorder runs all three on the release; the
test runs the last two on the current source and expects the same results.
"""

import contextlib
import json
import threading
from collections.abc import Iterator
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Final

from tests.upgrade.single_node import Api, wait_for

CREDENTIAL: Final = "dummy-value-for-tests"
LARGE_TEXT: Final = "".join(f"line {number:05} äöü\n" for number in range(6_000))
"""Too large to be stored inline in the log, so it goes to the document store."""

_ENVIRONMENT: Final = "test"


def _post(step: str) -> dict[str, Any]:
    return {
        "id": step,
        "type": "http.request",
        "connection": "target",
        "method": "POST",
        "path": f"/{step}/${{name}}",
        "body": {"name": "${name}"},
        "effect": "once",
        "timeout": "5s",
        "output": "keep",
    }


_STEPS: Final[dict[str, list[dict[str, Any]]]] = {
    "store": [
        {"id": "row", "type": "table.put", "table": "names", "key": "name", "value": "${name}"},
        {"id": "item", "type": "queue.put", "queue": "names", "output": "keep"},
        _post("stored"),
    ],
    "echo": [{"id": "note", "type": "log", "message": "received ${name}"}],
    "fail": [{"id": "reject", "type": "raise", "code": "OUT_OF_STOCK", "message": "none left"}],
    "signal": [
        _post("before"),
        {"id": "answer", "type": "await", "signal": "go", "output": {"into": "answer"}},
        _post("after"),
    ],
    "approve": [
        {"id": "ask", "type": "approval", "show": {"name": "name"}},
        _post("approved"),
        {"id": "without-time", "type": "map", "to": {"choice": "decision.choice"}},
    ],
    "doubt": [_post("unanswered"), _post("after")],
    "check": [
        _post("before"),
        {"id": "valid", "type": "assert", "that": "code = 'right'", "on_error": "dead_letter"},
        _post("after"),
    ],
}

_SUBMISSIONS: Final[dict[str, tuple[str, dict[str, str], str]]] = {
    # name: process, extra input fields, state in which the execution is left
    "completed": ("store", {}, "COMPLETED"),
    "large": ("echo", {"text": LARGE_TEXT}, "COMPLETED"),
    "failed": ("fail", {}, "FAILED"),
    "waiting": ("signal", {"text": LARGE_TEXT[::-1]}, "WAITING"),
    "approval": ("approve", {}, "WAITING"),
    "in-doubt": ("doubt", {}, "IN_DOUBT"),
    "dead-letter": ("check", {"code": "wrong"}, "COMPLETED"),
}


@dataclass
class Target:
    """The HTTP service that the processes call."""

    url: str = ""
    requests: list[dict[str, Any]] = field(default_factory=list)


@contextlib.contextmanager
def running_target() -> Iterator[Target]:
    """Serve on a free port. Requests below `/unanswered/` get no response, which leaves a doubt."""
    target = Target()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            target.requests.append(
                {
                    "path": self.path,
                    "body": json.loads(self.rfile.read(int(self.headers["content-length"]))),
                    "effect_key": self.headers["idempotency-key"],
                    "authorization": self.headers["authorization"],
                }
            )
            if not self.path.startswith("/unanswered/"):
                self.send_response_only(204)
                self.send_header("connection", "close")
                self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        target.url = f"http://127.0.0.1:{server.server_port}"
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield target
        finally:
            server.shutdown()
            thread.join()


def populate(api: Api, target: Target) -> dict[str, str]:
    """Deploy and run the processes, and return the execution ids by name."""
    api.call("PUT", f"credentials/{_ENVIRONMENT}/target-token", {"value": CREDENTIAL})
    _apply(api, target)
    api.call("PUT", f"tables/{_ENVIRONMENT}/prices/tea", {"value": {"cents": 250, "net": 2.1}})
    executions = {name: _submit(api, name)["execution"] for name in _SUBMISSIONS}
    for name, (_, _, state) in _SUBMISSIONS.items():
        api.wait_for_state(executions[name], state)
    api.call("POST", "processes/echo/pause", {"environment": _ENVIRONMENT, "reason": "upgrade"})
    queued = {"process": "echo", "input": {"name": "pending"}}
    executions["pending"] = api.call("POST", "executions", queued, key="pending")["execution"]
    return executions


def read_back(api: Api, executions: dict[str, str]) -> dict[str, Any]:
    """Return the responses, by path, of the routes that show stored data."""
    paths = ["executions", "deadletters", "approvals", "credentials", "tables", "queues"]
    paths += [f"tables/{_ENVIRONMENT}/{table}" for table in ("names", "prices")]
    paths += [f"queues/{_ENVIRONMENT}/names", f"environments/{_ENVIRONMENT}/files"]
    paths += [f"processes/{process}" for process in _STEPS]
    paths += [f"deadletters/{letter['id']}" for letter in api.get("deadletters")["items"]]
    for name, execution in executions.items():
        paths += [f"executions/{execution}", f"executions/{execution}/timeline"]
        if name in {"completed", "large", "failed"}:
            paths.append(f"executions/{execution}/result")
    return {path: api.get(path) for path in paths}


def continue_work(
    api: Api, target: Target, executions: dict[str, str], *, is_restored: bool = False
) -> dict[str, Any]:
    """Finish every open execution. Return the results and the requests that the target got."""
    # The stored address is that of an earlier target, so replace it before anything runs.
    _apply(api, target, "&settings_only=true")
    api.call("POST", f"executions/{executions['in-doubt']}/resolve", {"all": "done"})
    if is_restored:
        # The backup has all that was sent, so the remaining effects are safe to send.
        release = {"environment": _ENVIRONMENT, "assume": "repeat", "triggers": True}
        for process in _STEPS:
            api.call("POST", f"cluster/release/{process}", release)
    resubmitted = _submit(api, "completed")["execution"]
    (letter,) = api.get("deadletters")["items"]
    (approval,) = wait_for(lambda: api.get("approvals")["items"], "the approval")
    api.call("POST", f"executions/{executions['waiting']}/signals/go", {"ok": True})
    api.call("POST", f"approvals/{approval['id']}/decision", {"choice": "approve"})
    api.call("POST", "processes/echo/resume", {"environment": _ENVIRONMENT})
    fixed = {"document": {"name": "dead-letter", "code": "right"}}
    redriven = api.call("POST", f"deadletters/{letter['id']}/redrive", fixed)["redriven_as"]
    continued = {name: executions[name] for name in ("waiting", "approval", "in-doubt", "pending")}
    results = {}
    for name, execution in {**continued, "dead-letter": redriven}.items():
        api.wait_for_state(execution, "COMPLETED")
        documents = api.get(f"executions/{execution}/result")["documents"]
        results[name] = [document["value"] for document in documents]
    return {
        "resubmitted": resubmitted,
        "results": results,
        "requests": sorted(target.requests, key=lambda request: request["path"]),
    }


def _submit(api: Api, name: str) -> Any:
    process, fields, _ = _SUBMISSIONS[name]
    body = {"process": process, "input": {"name": name, **fields}}
    return api.call("POST", "executions", body, key=name)


def _apply(api: Api, target: Target, query: str = "") -> None:
    files: dict[str, object] = {
        f"processes/{name}.yaml": {
            "molecule": api.language,
            "process": name,
            "trigger": {"type": "manual"},
            "steps": steps,
        }
        for name, steps in _STEPS.items()
    }
    files["connections/target.yaml"] = {
        "connection": "target",
        "connector": "http",
        "auth": {"type": "bearer"},
    }
    files[f"environments/{_ENVIRONMENT}.yaml"] = {
        "environment": _ENVIRONMENT,
        "connections": {"target": {"base_url": target.url, "credential": "target-token"}},
    }
    body = {"files": {path: json.dumps(content) for path, content in files.items()}}
    api.call("POST", f"apply?environment={_ENVIRONMENT}{query}", body)
