"""Enrolment, certificates, and the connection from a site to its hub."""
