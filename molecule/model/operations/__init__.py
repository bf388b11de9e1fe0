"""Define every read and action that the gateway can request from the node process, by feature.

An API route sends an operation through `ApiContext`. On the node, one method handles it, marked
with a decorator from `molecule.node.operation_handlers`.

Invariant: operation names and argument keys are part of the protocol between a gateway and a node,
which may run different releases. Never rename or reuse one.
"""
