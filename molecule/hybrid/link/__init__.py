"""Enrolment, certificates, and the connection from a site to its hub.

The link is a plain TLS stream. Its port also serves enrolment, and Python's gRPC server can neither
verify an optional client certificate nor enforce a TLS version.
"""
