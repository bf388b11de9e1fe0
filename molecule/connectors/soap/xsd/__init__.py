"""XML Schema 1.0 as JSON: read schemas, and convert elements in both directions."""
