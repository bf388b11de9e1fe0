"""Run the Protobuf compiler in a child process. Its result depends only on the arguments."""

import subprocess
import tempfile
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.support import child_processes

_TIMEOUT_S: Final = 30


def run(texts: Mapping[str, str], imports: bytes) -> bytes:
    """Return the descriptor set of `.proto` files, given by their checked relative paths.

    `imports` is the descriptor set of the other files that they import. Raises `InvalidConfig` for
    a mistake in a file, and `StepError` if the compiler cannot run.
    """
    try:
        with tempfile.TemporaryDirectory() as folder:
            source = Path(folder, "source")
            for path, text in texts.items():
                (source / path).parent.mkdir(parents=True, exist_ok=True)
                (source / path).write_bytes(text.encode())
            Path(folder, "in").write_bytes(imports)
            sets = (f"--descriptor_set_in={folder}/in", f"--descriptor_set_out={folder}/out")
            files = (str(source / path) for path in texts)
            arguments = ("-m", "grpc_tools.protoc", f"-I{source}", *sets, *files)
            with child_processes.running(arguments) as child:
                _, output = child.communicate(timeout=_TIMEOUT_S)
            if child.returncode == 0:
                return Path(folder, "out").read_bytes()
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _cannot_run(str(error)) from None
    lines = output.decode(errors="replace").replace(f"{source}/", "").splitlines()
    errors = [line for line in lines if line.startswith(tuple(texts)) and "warning:" not in line]
    if not errors:
        raise _cannot_run(lines[-1] if lines else f"exit status {child.returncode}")
    raise InvalidConfig(" ".join(errors[:3])[:600])


def _cannot_run(reason: str) -> StepError:
    return StepError(
        f"the Protobuf compiler cannot run: {reason}", error_class=ErrorClass.TRANSIENT_DEFINITE
    )
