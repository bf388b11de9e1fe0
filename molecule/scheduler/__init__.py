"""Decide which commands the leader should propose next.

Layer 2. The package is pure: it reads the replicated state and never changes it. Start reading at
`planner.py`. `node_selection.py` chooses nodes, `liveness.py` tracks heartbeats, and
`placement_hint.py` chooses a node at submission.
"""
