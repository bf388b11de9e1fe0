"""Built-in triggers, which start executions.

The registry discovers every trigger in this package and its sub-packages. This is layer 3: it
imports `component`, `expression`, `model` and the connector for the same system. Start with
`watch/file_watch.py`.
"""
