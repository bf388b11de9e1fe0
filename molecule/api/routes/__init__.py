"""Endpoints of the REST API, with one module per resource."""
