"""Convert between document values and decimals, SQL cells and YAML."""
