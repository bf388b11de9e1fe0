"""Change data capture, HL7 parsing and imported APIs."""
