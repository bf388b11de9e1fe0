"""Parse, validate and package what users write: processes, connections and environments.

Layer 1: imports only `model`, `config`, `component` and `expression`, and works on bytes passed in,
never on files. Start with `process/model.py` (the parsed process), then `package.py` (how a version
is built and opened).
"""
