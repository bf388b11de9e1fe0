"""Parse and run hooks: user commands that inject and heal faults on remote machines.

Hooks are configured in the context file under `chaos`.

Invariant: a command is an argument list and never goes through a shell. On timeout, it is killed
together with all of its child processes.
"""

import asyncio
import contextlib
import os
import signal
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.cli import local_process
from molecule.cli.local_process import ProcessMark
from molecule.definition import durations

KINDS: Final = ("kill", "freeze", "partition")
"""The fault kinds that hooks can inject."""

PLACEHOLDER: Final = "{node}"
_SAID_CHARACTERS: Final = 300
_GIVEN: Final = ("hooks", "seen_within", "hook_timeout")


class WrongHooks(Exception):
    """The `chaos` section of the context is invalid; the message says why."""


class HookFailed(Exception):
    """A hook command failed or timed out; the message names it and quotes its output."""


@dataclass(frozen=True, slots=True)
class Hook:
    """The commands that inject and heal one kind of fault."""

    begin: tuple[str, ...]
    end: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class Hooks:
    """The `chaos` section of a context."""

    by_kind: Mapping[str, Hook] = field(default_factory=dict)
    seen_within_s: float = 60.0
    """Time for the cluster to detect a hook's effect. After that, the fault is unconfirmed."""
    timeout_s: float = 120.0
    """Timeout of each hook command."""


def read(told: Any) -> Hooks:
    """Parse the `chaos` section of a context; raise `InvalidHooks` if it is invalid."""
    if told is None:
        return Hooks()
    if not isinstance(told, dict):
        raise WrongHooks("`chaos` must be an object")
    _only(told, _GIVEN, "chaos")
    hooks = told.get("hooks", {})
    if not isinstance(hooks, dict):
        raise WrongHooks("`chaos.hooks` must be an object whose keys are fault kinds")
    _only(hooks, KINDS, "chaos.hooks")
    return Hooks(
        {kind: _hook(kind, hook) for kind, hook in hooks.items()},
        seen_within_s=_seconds(told, "seen_within", Hooks().seen_within_s),
        timeout_s=_seconds(told, "hook_timeout", Hooks().timeout_s),
    )


async def run(
    command: tuple[str, ...], node: str, *, timeout_s: float, folder: str | None = None
) -> None:
    """Run a hook command for a node; raise `HookFailed` on failure or timeout.

    The command runs in `folder`, or in the current directory if that is None.
    """
    arguments = [argument.replace(PLACEHOLDER, node) for argument in command]
    named = " ".join(arguments)
    try:
        process = await asyncio.create_subprocess_exec(
            *arguments,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.STDOUT,
            cwd=folder,
            # Use a new session so that Ctrl-C does not kill a hook that is healing a fault.
            start_new_session=True,
        )
    except (OSError, ValueError) as error:
        raise HookFailed(f"{named}: {error}") from None
    try:
        async with asyncio.timeout(timeout_s):
            said, _ = await process.communicate()
    except TimeoutError:
        await _end(process)
        raise HookFailed(f"{named}: timed out after {timeout_s:.0f} s") from None
    except asyncio.CancelledError:
        await _end(process)
        raise
    if process.returncode:
        tail = said.decode(errors="replace").strip()[-_SAID_CHARACTERS:]
        raise HookFailed(f"{named}: exit code {process.returncode}{': ' if tail else ''}{tail}")


async def _end(process: asyncio.subprocess.Process) -> None:
    """Kill a hook and all of its children, even if the hook itself has already exited."""
    if process.returncode is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        await process.wait()
    else:
        # The PID may have been reused. A start time of 0 never matches the new process.
        local_process.signal_all(ProcessMark(process.pid, 0), signal.SIGKILL)


def _hook(kind: str, told: Any) -> Hook:
    place = f"chaos.hooks.{kind}"
    if not isinstance(told, dict):
        raise WrongHooks(f"`{place}` must be an object with `begin` and `end`")
    _only(told, ("begin", "end"), place)
    return Hook(_command(told, "begin", place), _command(told, "end", place))


def _command(told: dict[str, Any], name: str, place: str) -> tuple[str, ...]:
    given = told.get(name)
    is_list = isinstance(given, list) and all(isinstance(each, str) for each in given)
    if not is_list or not given or not given[0]:
        raise WrongHooks(f"`{place}.{name}` must be a command as a list of arguments")
    if not any(PLACEHOLDER in argument for argument in given[1:]):
        raise WrongHooks(f"`{place}.{name}` must contain {PLACEHOLDER} in one of its arguments")
    return tuple(given)


def _seconds(told: dict[str, Any], name: str, otherwise: float) -> float:
    if name not in told:
        return otherwise
    given = told[name]
    milliseconds = durations.milliseconds(given) if isinstance(given, str) else None
    if not milliseconds:
        raise WrongHooks(f"`chaos.{name}` must be a duration like 30s")
    return milliseconds / 1000


def _only(told: dict[str, Any], names: tuple[str, ...], place: str) -> None:
    strange = sorted(set(told) - set(names))
    if strange:
        raise WrongHooks(
            f"`{place}` has an unknown key `{strange[0]}`; valid keys: {', '.join(names)}"
        )
