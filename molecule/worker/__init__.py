"""The worker process, which runs executions and triggers for its node process.

Layer 4. Start with `attempts/runner.py` (carries out the interpreter's instructions),
`node_client/kernel_lease.py` (the kernel-enforced lease) and `node_client/node_stream.py` (the
connection to the node process). `__main__.py` wires them together.
"""
