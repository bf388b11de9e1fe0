"""Core data types: ids, states, documents with their types and codec, effects and errors.

This is layer 0 and imports no other Molecule package. Start with `runtime/execution_states.py` (the
states and their transition table), then `errors.py`.
"""
