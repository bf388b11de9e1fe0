"""Define the built-in process that a run submits, as the files of a repository."""

from typing import Any, Final

import yaml

from molecule.chaos.checks.payments import FEE, PAYMENT

ENVIRONMENT: Final = "molecule-chaos"
PROCESS: Final = "molecule-chaos"
CONNECTION: Final = "molecule-chaos-target"
STEP_TIMEOUT_S: Final = 5


def files_without_effects() -> dict[str, str]:
    """Return the files of a process that calls no target."""
    return {
        f"processes/{PROCESS}.yaml": (
            f"molecule: 2\nprocess: {PROCESS}\ntrigger: {{type: manual}}\n"
            "steps:\n  - {id: answer, type: map, to: {asked: $}}\n"
        ),
        f"environments/{ENVIRONMENT}.yaml": f"environment: {ENVIRONMENT}\n",
    }


def paying_files(target_url: str) -> dict[str, str]:
    """Return the files of a process that pays each invoice once, and a fee for each submission."""
    payment = _payment_step(PAYMENT, "invoice") | {"once_per": {"chaos_payment": "invoice"}}
    contents = {
        f"processes/{PROCESS}.yaml": {
            "molecule": 2,
            "process": PROCESS,
            "owner": "molecule chaos",
            "trigger": {"type": "manual"},
            "steps": [payment, _payment_step(FEE, "submission")],
        },
        f"connections/{CONNECTION}.yaml": {"connection": CONNECTION, "connector": "http"},
        f"environments/{ENVIRONMENT}.yaml": {
            "environment": ENVIRONMENT,
            "connections": {CONNECTION: {"base_url": target_url}},
        },
    }
    return {name: yaml.safe_dump(content, sort_keys=False) for name, content in contents.items()}


def _payment_step(step: str, field: str) -> dict[str, Any]:
    request = {
        "type": "http.request",
        "connection": CONNECTION,
        "path": f"/{step}/${{{field}}}",
        "timeout": f"{STEP_TIMEOUT_S}s",
    }
    return {
        "id": step,
        **request,
        "method": "POST",
        "output": "keep",
        "retry": {"max": 30, "first": "200ms", "cap": "3s"},
        "verify": {
            "steps": [{"id": f"find_{step}", **request}],
            "done_if": "status = 200",
            "not_done_if": "status = 404",
        },
    }
