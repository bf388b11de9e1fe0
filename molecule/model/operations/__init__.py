"""Define every read and action that the gateway can request from the node process, by feature.

The REST routes, the client's route table, the relay to sites and the reference pages are derived
from these declarations. On the node, one method handles each operation, marked with a decorator
from `molecule.node.operation_handlers`.

A relayed operation needs a `response` model, and a sensitivity on each argument or query parameter,
because a site refuses an unmarked one. The sensitivity says what a hub could learn or inject by
sending the value. A new argument of an operation without an `opt_in` needs `NeedsOptIn` and no
default, because the hub would send the default to older sites, which refuse it.

If a local operation's response holds no data from documents, use `redact=False`, and name a model
from `molecule/model/schemas/` in the route's `returns`. Mark the endpoint of a `CustomRoute` with
`@serves(routes, OPERATION)`. A `Tool` may only read, or edit a draft.

Invariant: operation names and argument keys are part of the protocol between a gateway and a node,
which may run different releases. Never rename or reuse one.
"""
