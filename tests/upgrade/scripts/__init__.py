"""Scripts that run against a release's source as well as the current source.

A script may import only names that exist in both, and nothing from `tests.upgrade`. To use code
that may move between releases, a script searches for it instead of importing it by name.
"""
