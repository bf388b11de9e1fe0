"""Format and parse numbers with XPath's pictures, which JSONata's functions use."""
