"""Fault-injection test harness: runs real processes, records a history and checks it.

Start with `records.py`, which defines the history, and then `checker.py`, which runs every check in
`checks/`. Reading and checking a history is pure and imports only `molecule.model` from the
product. Fault injectors and workloads write the history, and the result depends on nothing else.
"""
