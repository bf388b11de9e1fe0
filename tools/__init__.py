"""Generators for the reference documentation, the documentation site and the Grafana dashboards.

`./dev docs` runs `check_docs.py` and `./dev site` runs `website.py`. The wheel does not include
this package.
"""
