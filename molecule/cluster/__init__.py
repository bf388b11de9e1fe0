"""The replicated state machine. Layer 2: pure code that imports only model, config and wire.

Start with `apply.py` (the single entry point), then `state/cluster_state.py` (the data),
`lifecycle/transitions.py` (how an execution changes state) and any module in `handlers/` (how a
command is validated before it changes anything).

Terms used throughout: the *owner* of an execution is the node it is assigned to. The *rules
version* numbers the behaviour of the state machine, so that old logs replay unchanged. *Cluster
time* is the timestamp of the last applied log entry.

Strings in outcomes, state and rows feed the state hash. Changing one requires a new rules version.
"""
