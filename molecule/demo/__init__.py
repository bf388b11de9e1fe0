"""The demo: process real flight data on a local cluster under faults, then verify the result.

This package may import `model`, `config` and the local cluster code in `cli`. It uses the nodes'
HTTPS API like any other client. Start reading at `run.py`. The decision logic (`fault_plan.py`,
`reconciliation.py` and `report.py`) does no I/O.
"""
