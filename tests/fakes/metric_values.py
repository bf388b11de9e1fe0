"""Read and validate Prometheus metrics in tests."""

import shutil
import subprocess

import pytest
from prometheus_client import CollectorRegistry


def figure(registry: CollectorRegistry, name: str, **labels: str) -> float | None:
    """Return the value of one series, or None. Pass the label `class` as `class_`."""
    named = {label.removesuffix("_"): value for label, value in labels.items()}
    return registry.get_sample_value(f"molecule_{name}", named)


def promtool_findings(text: bytes) -> str:
    """Return the problems that `promtool` finds in scraped metrics, or an empty string."""
    program = shutil.which("promtool")
    if program is None:
        pytest.skip("promtool is not installed (Debian: prometheus)")
    command = [program, "check", "metrics"]
    result = subprocess.run(command, input=text, capture_output=True, check=False)
    assert result.returncode in (0, 3), result.stderr.decode()  # 3 means lint findings
    return (result.stdout + result.stderr).decode()
