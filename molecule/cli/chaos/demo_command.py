"""The `molecule demo` command: run the demo and fail if work was lost or duplicated."""

import asyncio
import contextlib
import os
import signal
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, Final

from cyclopts import Parameter
from rich.console import Console

from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.polling import PollTimeout
from molecule.cli.local.local_cluster import LocalClusterError
from molecule.demo import report as reports
from molecule.demo.interrupts import InterruptHandler
from molecule.demo.live_view import LiveView
from molecule.demo.report import Report
from molecule.demo.run import Demo

FOLDER: Final = Path(".molecule/demo")


def demo(
    *,
    folder: Annotated[
        Path,
        Parameter(
            help="Working folder. An earlier demo run there is deleted. Default: .molecule/demo"
        ),
    ] = FOLDER,
    report: Annotated[
        Path | None, Parameter(help="Also write the final counts to this JSON file.")
    ] = None,
    plain: Annotated[
        bool, Parameter(help="Print plain progress lines instead of the live display.")
    ] = False,
) -> int:
    """Run a failover demo on a temporary local cluster."""
    if report is not None and not _is_writable(report, folder):
        # Fail now instead of after a run that takes minutes.
        then = "choose a file in an existing, writable folder"
        raise Failure(f"cannot write {report}", hint=then, code=ExitCode.WRONG_USAGE)
    console = Console(stderr=True)
    view = LiveView(plain=plain, console=console)
    interrupts = InterruptHandler(
        lambda: view.add_message("stopping everything that the demo started")
    )
    try:
        with view:
            result, failures, seconds = asyncio.run(_run(Demo(folder, view), interrupts))
    except (KeyboardInterrupt, asyncio.CancelledError):
        with contextlib.suppress(OSError):
            console.print("stopped; the nodes are down")
        return 128 + (interrupts.first or signal.SIGINT)
    except Exception as error:
        errors = list(_leaf_errors(error))
        if not all(isinstance(each, (LocalClusterError, PollTimeout, OSError)) for each in errors):
            raise
        for each in errors:
            console.print(f"molecule demo: {each}", style="red", highlight=False, markup=False)
        return 1
    if report is not None:
        report.write_text(result.json(), encoding="utf-8")
    for sentence in reports.summary_lines(result, seconds=seconds):
        console.print(sentence, highlight=False, soft_wrap=True)
    for failure in failures:
        console.print(f"failed: {failure}", style="red", highlight=False)
    if not failures:
        console.print("passed: every execution finished exactly once", style="green")
    return 1 if failures else 0


def _is_writable(report: Path, folder: Path) -> bool:
    """Return whether the report can be written.

    An existing file such as /dev/stdout may be writable in a read-only folder. The demo creates its
    own folder, so paths inside it always pass.
    """
    if report.resolve().is_relative_to(folder.resolve()):
        return True
    return not report.is_dir() and os.access(report if report.exists() else report.parent, os.W_OK)


async def _run(run: Demo, interrupts: InterruptHandler) -> tuple[Report, list[str], float]:
    with interrupts.cancelling():
        return await run.run()


def _leaf_errors(error: Exception) -> Iterator[Exception]:
    """Yield the leaf exceptions of a nested exception group, or the error itself."""
    if isinstance(error, ExceptionGroup):
        for inner in error.exceptions:
            yield from _leaf_errors(inner)
    else:
        yield error
