"""JSONata expressions and `${...}` templates over documents.

Layer 1: imports only `model` and `config`. It uses no I/O, clock or randomness; the instant and the
seed are arguments. Start with `expression.py`. The engine interface is in `engine.py`, and the
functions that expressions can call are resolved in `library.py`.
"""
