"""Run a real cluster with a recording target, clients and faults, and record a history.

`chaos.checker` checks the history afterwards and uses no other input.
"""
