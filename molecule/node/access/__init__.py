"""Authentication and authorization of API requests, and the records that they use."""
