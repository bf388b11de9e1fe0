"""The types with which an operation, its routes and its MCP tool are declared."""
