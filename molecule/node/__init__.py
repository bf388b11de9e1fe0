"""The node process: accepts submissions, deploys, leads and runs assignments on workers.

This package is layer 5 and may import every lower layer. The HTTP surfaces talk to it through the
gRPC service defined in `door.proto`. The leader and the agent make their decisions in classes that
do no I/O; the modules around them are thin shells.

Start reading at `runtime.py`, which wires the components together. Then read `replication/` (how a
committed entry reaches a voter's state), `leader/` (what only the leader does) and `agent/` (how a
node runs its assignments). On failover, `molecule.scheduler` decides where the lost node's work
goes, `leader/` proposes the commands, and `molecule.cluster` applies them.
"""
