"""`molecule balance`, and the balance in `execution show`."""

import json

from molecule.model.records.balance_sheets import FIGURES

TOTALS = dict.fromkeys(FIGURES[:-1], 0) | {"read": 5_000, "delivered": 4_995, "unexplained": 5}
BALANCE = {"environment": "prod", "process": "orders", "totals": TOTALS, "lines": []}


def test_an_execution_shows_the_counts_that_matter(shell, service):
    service.resources["execution/e1"] = {"id": "e1", "state": "COMPLETED"}
    service.resources["balance/e1"] = BALANCE
    assert (
        "5,000 read, 4,995 delivered, 5 unexplained" in shell.run("execution", "show", "e1").stdout
    )
    header, *_, total = shell.run("balance", "e1").stdout.splitlines()
    assert header.split()[-2:] == ["waiting", "unexplained"]
    assert total.split()[3:] == ["5000", "4995", "0", "0", "0", "5"]
    assert json.loads(shell.run("balance", "e1", "-o", "json").stdout) == BALANCE
    assert "--process selects daily" in shell.run("balance", "e1", "--process", "orders").stderr
