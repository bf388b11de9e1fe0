"""The routes and models of the design API, which the console's designer uses."""
