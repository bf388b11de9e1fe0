"""Connectors and their operations: the components that talk to external systems.

Each connector has a sub-package with a `connector` module and one module per operation; start with
`http`. Shared TLS settings, broker addresses and error classification are in `support`.

Component discovery imports every module here, except those whose name starts with an underscore.
Only such modules may import an optional library at the top. All others import it when a client is
opened, so that specs can be read without it.

Layer 3: imports `component`, `expression` and `model`.
"""
