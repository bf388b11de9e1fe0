"""Run commands as a designer on Windows or macOS does. On Linux, both systems are simulated."""

import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]
IS_SIMULATED = sys.platform == "linux"
PLATFORMS = ("win32", "darwin") if IS_SIMULATED else (sys.platform,)


class Laptop:
    """A machine with an empty home folder and no cluster context."""

    def __init__(self, platform: str, folder: Path) -> None:
        self.platform, self.home = platform, folder / "Zoë Ł"
        self.home.mkdir()
        ignored = ("MOLECULE_", "XDG_", "PYTHONIOENCODING", "PYTHONUTF8")
        self.environ = {k: v for k, v in os.environ.items() if not k.startswith(ignored)}
        self.environ |= {"HOME": str(self.home), "USERPROFILE": str(self.home)}
        if IS_SIMULATED:
            startup = folder / "startup"
            startup.mkdir()
            source = Path(__file__).with_name("other_system.py").read_text("utf-8")
            (startup / "other_system.py").write_text(source, "utf-8")
            (startup / "sitecustomize.py").write_text(
                f"import other_system\nother_system.install({platform!r}, {str(ROOT)!r})\n", "utf-8"
            )
            self.environ |= {"PYTHONPATH": str(startup), "PYTHONWARNDEFAULTENCODING": "1"}

    def python(self, *arguments, stdin=b"", code=0) -> str:
        """Run Python, check its exit code, and return its output followed by its errors."""
        result = subprocess.run(
            [sys.executable, *map(str, arguments)],
            input=stdin,
            capture_output=True,
            cwd=self.home,
            env=self.environ,
            timeout=300,
            check=False,
        )
        assert result.returncode == code, (result.stdout + result.stderr).decode(errors="replace")
        return (result.stdout + result.stderr).decode()

    def molecule(self, *arguments, **options) -> str:
        return self.python("-m", "molecule", *arguments, **options)

    def write(self, files: dict[str, str]) -> None:
        """Write files as Notepad may, with a byte order mark and CRLF."""
        for name, text in files.items():
            (self.home / name).parent.mkdir(parents=True, exist_ok=True)
            (self.home / name).write_text(text, encoding="utf-8-sig", newline="\r\n")
