"""The built-in connectors that import only `molecule.sdk`, as an installed extension would.

They are arranged and discovered like those of `molecule.connectors`, on which the SDK is built.
Start with `hubspot`.
"""
