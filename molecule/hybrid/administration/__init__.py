"""Administer any voter through one node's API, because a hub reaches only a site's leader."""
