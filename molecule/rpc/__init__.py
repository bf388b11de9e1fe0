"""Provide transport: gRPC with mutual TLS 1.3 between nodes, and Unix sockets within a node.

This is layer 4 and the only package that imports grpc. It may import `model`, `config` and `wire`.
It authenticates peers and carries messages, which the node interprets. Start with `server.py` and
`peer_channels.py`. The Raft transport is in `raft_link.py`, and the Unix sockets are in `local`.
"""

import os

# gRPC has no setting for the minimum TLS version. Our servers cannot negotiate this TLS 1.2 cipher
# suite, so every TLS 1.2 handshake fails while TLS 1.3 is unaffected. gRPC reads the variable once
# on first use, so it is set before any module of this package runs. `tls.probe` verifies the effect
# on the running server.
os.environ["GRPC_SSL_CIPHER_SUITES"] = "ECDHE-PSK-CHACHA20-POLY1305"
# Silence gRPC's own output about failed handshakes. We report them as errors and log events.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# With gRPC's EventEngine, every message passes through a thread pool before it reaches the thread
# that feeds the event loop. Without it, that thread polls the sockets itself, which halves the
# context switches per message. The switch is unstable, so check it when upgrading `grpcio`.
os.environ.setdefault(
    "GRPC_EXPERIMENTS",
    "-event_engine_client,-event_engine_listener,-event_engine_for_all_other_endpoints",
)
