"""A fake child of the supervisor under test: the node, a worker, the gateway or the reporter.

Run it as `children.py ROLE FOLDER`. In the folder, `node.txt` scripts each incarnation of the node
process on one line, and `told.txt` receives a line for each event. The script uses only the
standard library, so that it starts quickly.
"""

import json
import os
import signal
import socket
import sys
from pathlib import Path


def record(folder: Path, line: str) -> None:
    with (folder / "told.txt").open("a", encoding="utf-8") as file:
        file.write(line + "\n")


def is_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    return True


class ControlSocket:
    """The node's end of the control socket to its supervisor."""

    def __init__(self) -> None:
        self._file = socket.socket(fileno=int(os.environ["MOLECULE_CONTROL_FD"])).makefile("rw")

    def send(self, **message: str) -> None:
        self._file.write(json.dumps(message) + "\n")
        self._file.flush()

    def receive(self) -> dict[str, object]:
        message: dict[str, object] = json.loads(self._file.readline())
        return message


def node(folder: Path) -> int:
    plan = (folder / "node.txt").read_text(encoding="utf-8").splitlines()
    life = len((folder / "lives.txt").read_text(encoding="utf-8").splitlines())
    with (folder / "lives.txt").open("a", encoding="utf-8") as lives:
        lives.write(os.environ["MOLECULE_LIFE"] + "\n")
    (folder / "restarts.txt").write_text(os.environ["MOLECULE_RESTARTS"], encoding="utf-8")
    match plan[life].split():
        case ["exit", code]:
            return int(code)
        case ["start", "worker", "and", "die"]:
            line = ControlSocket()
            line.send(start_worker="w1")
            (folder / "worker.txt").write_text(str(line.receive()["pid"]), encoding="utf-8")
            os.kill(os.getpid(), signal.SIGKILL)
        case ["kill", "worker", "and", "exit", code]:
            line = ControlSocket()
            line.send(start_worker="w1")
            started = line.receive()
            line.send(kill_worker="nobody")
            line.send(kill_worker="w1")
            died = line.receive()
            same = started["pid"] == died["pid"]
            record(folder, f"node heard {died['worker_died']} exit={died['exit']} same_pid={same}")
            return int(code)
        case ["start", "worker", "with", memory, "and", "exit", code]:
            line = ControlSocket()
            line.send(start_worker="w1", memory_max=memory)
            line.receive()
            record(folder, f"node heard exit={line.receive()['exit']}")
            return int(code)
        case ["want", "worker", "and", "exit", code]:
            line = ControlSocket()
            line.send(start_worker="w1")
            record(folder, f"node heard {line.receive()}")
            return int(code)
        case ["hear", "of", "gateways", "and", "exit", code]:
            record(folder, f"node heard {ControlSocket().receive()}")
            return int(code)
        case ["wait"]:
            # Block the signal, so that it stays pending if it arrives early.
            signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM, signal.SIGUSR1})
            # If the test made this file a pipe, the write blocks until the test reads it.
            (folder / "waits").write_text("now", encoding="utf-8")
            signal.sigwait({signal.SIGTERM})
            return 0
    return 1


def report(folder: Path) -> int:
    lives = (folder / "lives.txt").read_text(encoding="utf-8").splitlines()
    life = lives.index(os.environ["MOLECULE_LIFE"]) + 1
    worker = folder / "worker.txt"
    lives_on = worker.exists() and is_alive(int(worker.read_text(encoding="utf-8")))
    evidence = os.environ["MOLECULE_EVIDENCE"]
    record(folder, f"reported life {life}: {evidence}; worker alive: {lives_on}")
    return 0


def main() -> int:
    role, folder = sys.argv[1], Path(sys.argv[2])
    match role:
        case "node":
            return node(folder)
        case "report":
            return report(folder)
        case "gateway" if (folder / "gateway.txt").exists():
            # The file has one line per incarnation, and the last line repeats.
            code, *others = (folder / "gateway.txt").read_text(encoding="utf-8").splitlines()
            if others:
                (folder / "gateway.txt").write_text("\n".join(others), encoding="utf-8")
            return int(code)
        case _:
            signal.pause()
            return 0


if __name__ == "__main__":
    sys.exit(main())
