"""Hubs and sites: the link between two clusters, and the features that use it.

The site's leader opens a mutual TLS connection, the *link*, to any voter of the hub, which passes
it to its leader. The features run in the node process, where `molecule/node/wiring/hybrid.py`
constructs them. A site applies each deployment through its own API, which validates and audits it.
Its own policy (`residency.py`) decides what it shares.
"""
