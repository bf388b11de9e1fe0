"""The syntaxes that a template's values are encoded for. `places` selects and applies them."""
