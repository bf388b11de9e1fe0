"""The requirements in stored versions and environments that are no longer extras."""

from typing import Final

IN_EVERY_INSTALL: Final = ("excel", "http", "mail", "postgres", "sftp", "soap", "xml")
"""Releases up to 0.8.0 stored these empty extras, so a node lists them to receive such work."""
