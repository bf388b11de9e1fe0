"""HL7 version 2 messages and batch files, in the delimited (ER7) encoding."""
