"""The component model: specs, configuration, runtime protocols and the registry.

Layer 1: imports only layer 0 and `expression`, and uses no I/O, clock, asyncio or
logging. Start with `contract.py` (the interface between components and the engine), then `spec.py`.

`./dev docs` generates two indexes of the specs. With `built_in_index.py`, a command imports only
the components that a repository names. The fork server imports all of them, because workers share
its memory, and an upgrade may replace the files while it runs. The state machine cannot import
specs, so it reads `molecule/model/settings/declared_components.py`.
"""
