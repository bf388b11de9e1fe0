"""The component model: specs, configuration, runtime protocols and the registry.

Layer 1: imports only layer 0 and `expression`, and uses no I/O, clock, asyncio or
logging. Start with `contract.py` (the interface between components and the engine), then `spec.py`.
"""
