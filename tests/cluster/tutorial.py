"""Run the commands of docs/tutorial.md, block by block, in a temporary folder.

Each `sh` block is executed, and the `text` block after it is its output. Execution IDs and node
names differ between runs, so they are taken from earlier output, as a reader would do.
`python -m tests.cluster.tutorial --write` updates the page with the real output.
"""

import os
import re
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from tests.ports import free_port
from tests.tidy.source import ROOT

PAGE: Final = ROOT / "docs" / "tutorial.md"
_PORT: Final = "8099"
_SLOWER_SERVICE: Final = ("time.sleep(2)", "time.sleep(4)")
"""On a busy machine, the execution would otherwise finish before the node is killed."""
_BLOCKS: Final = re.compile(
    r"```sh\n(?P<script>.*?)```(?:\n\n```text\n(?P<output>.*?)```)?", re.DOTALL
)
_ID: Final = re.compile(r"\be[0-9a-z]{20}\b")
_OWNER: Final = re.compile(r" (?:ASSIGNED|RUNNING) +(n\d) ")
_VICTIM: Final = re.compile(r"(\.molecule/)n\d/")


@dataclass
class Terminal:
    """Runs the page's blocks in `folder` and remembers the IDs that they print."""

    folder: Path
    port: str
    relaxed_timing: bool = False
    """Use longer timeouts, so that the output does not depend on the load of the machine."""
    execution: str = ""
    owner: str = ""
    _started: list[subprocess.Popen[str]] = field(default_factory=list)

    def run(self, script: str) -> tuple[str, str]:
        """Run a block with this run's IDs, and return the substituted script and its output.

        Raises `RuntimeError` if a command fails.
        """
        script = _ID.sub(self.execution, script) if self.execution else script
        script = _VICTIM.sub(rf"\g<1>{self.owner}/", script) if self.owner else script
        output_file = self.folder / "output.txt"
        with output_file.open("w") as output:
            shell = subprocess.Popen(
                ["bash", "-e"],
                cwd=self.folder,
                env=self._environment(),
                stdin=subprocess.PIPE,
                stdout=output,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,
            )
            self._started.append(shell)
            typed = script.replace(_PORT, self.port)
            shell.communicate(
                typed.replace(*_SLOWER_SERVICE) if self.relaxed_timing else typed, timeout=300
            )
        text = output_file.read_text("utf-8").replace(self.port, _PORT)
        if shell.returncode:
            raise RuntimeError(f"{script}\nexited with {shell.returncode}:\n{text}")
        self.execution = next(iter(_ID.findall(text)), self.execution)
        self.owner = next(iter(_OWNER.findall(text)), self.owner)
        return script, text

    def _environment(self) -> Mapping[str, str]:
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        variables = {"PATH": path, "COLUMNS": "100", "PYTHONPATH": str(ROOT)}
        timing = {"MOLECULE_TIMING_PROFILE": "relaxed"} if self.relaxed_timing else {}
        return {**os.environ, **variables, **timing}

    def close(self) -> None:
        """Stop the cluster and any background jobs that the blocks started."""
        try:
            if (self.folder / ".molecule").exists():
                self.run("molecule down")
        finally:
            for shell in self._started:
                with suppress(ProcessLookupError):
                    os.killpg(shell.pid, signal.SIGKILL)


def run_blocks(
    page: str, folder: Path, *, relaxed_timing: bool = False
) -> Iterator[tuple[re.Match[str], str, str]]:
    """Run the blocks in order, yielding each with its substituted script and its output."""
    terminal = Terminal(folder, port=str(free_port()), relaxed_timing=relaxed_timing)
    try:
        for block in _BLOCKS.finditer(page):
            yield (block, *terminal.run(block["script"]))
    finally:
        terminal.close()


def with_current_output(page: str, folder: Path) -> str:
    """Return the page with the output that its commands produce now."""
    parts, place = [], 0
    for block, script, printed in run_blocks(page, folder):
        lines = [line.rstrip() for line in printed.replace(str(folder), "~/tutorial").splitlines()]
        text = "\n".join(lines).strip("\n") + "\n"
        output = "" if block["output"] is None else f"\n\n```text\n{text}```"
        parts += [page[place : block.start()], f"```sh\n{script}```{output}"]
        place = block.end()
    return "".join([*parts, page[place:]])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder_name:
        fresh = with_current_output(PAGE.read_text("utf-8"), Path(folder_name).resolve())
    if "--write" in sys.argv:
        PAGE.write_text(fresh, "utf-8")
    else:
        sys.stdout.write(fresh)
