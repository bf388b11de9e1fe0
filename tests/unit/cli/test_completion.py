"""The completion script, run by a real bash."""

import subprocess

from cyclopts import App

from molecule.cli import main
from molecule.cli.local.completion import completion

COMPLETE = """
source /dev/stdin
COMP_WORDS=(molecule execution sub) COMP_CWORD=2 COMP_LINE='molecule execution sub' COMP_POINT=22
$(complete -p molecule | awk '{print $(NF-1)}')
echo "${COMPREPLY[@]}"
"""


def test_bash_completes_a_lazily_imported_command(monkeypatch, capsys):
    app = App(name="molecule")  # Importing every command would take seconds.
    app.command("molecule.cli.commands.work.execution:app", name="execution")
    monkeypatch.setattr(main, "app", app)
    completion("bash")
    script = capsys.readouterr().out
    ran = subprocess.run(
        ["bash", "-c", COMPLETE], input=script, capture_output=True, text=True, check=True
    )

    assert ran.stdout.split() == ["submit"]
