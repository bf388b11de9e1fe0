"""The `molecule` command line: an HTTPS client for clusters, and a manager of local ones.

Start reading at `main.py`, which registers every command. The `local` package implements `molecule
up`, and `commands` has one module per resource.
"""
