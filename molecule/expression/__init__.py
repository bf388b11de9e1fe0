"""JSONata expressions and `${...}` templates over documents.

Layer 1: imports only layer 0. It uses no I/O, clock or randomness; the instant and the
seed are arguments. Start with `expression.py`. `engine.py` resolves the functions that
expressions can call, and `backend.py` is the interface to the JSONata library.
"""
