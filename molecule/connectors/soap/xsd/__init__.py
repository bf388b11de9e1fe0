"""XML Schema 1.0 as JSON: read schemas, and convert elements in both directions.

zeep is not used, because it has no model for substitution groups or mixed content, and drops the
inherited fields of recursive types.
"""
