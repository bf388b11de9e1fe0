"""The triggers whose source is the cluster itself, and the code that all triggers share.

The triggers of a connected system are in its folder in `molecule.connectors`. Layer 3: imports
`component`, `formats`, `expression` and `model`. Start with `messages.py`.
"""
