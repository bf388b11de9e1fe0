"""Fault-injection test harness: runs real processes, records a history and checks it.

The history format, the checker and the report are those of `molecule.chaos`. Start with
`checker.py`, which adds the checks in `checks/`. Checking is pure: fault injectors and workloads
write the history, and the result depends on nothing else.
"""
