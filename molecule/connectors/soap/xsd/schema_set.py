"""The earlier import path of `molecule.formats.xml.xsd.schema_set`."""

from molecule.formats.xml.xsd.schema_set import SOAP_ENCODING, SchemaSet

__all__ = ["SOAP_ENCODING", "SchemaSet"]
