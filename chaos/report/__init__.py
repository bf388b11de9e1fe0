"""Reports of chaos runs: an HTML page for people and a JSON file for programs."""
