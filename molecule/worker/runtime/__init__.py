"""Load processes, and hold their connections and caches."""
