"""The Model Context Protocol endpoint, through which AI agents call and build processes."""
