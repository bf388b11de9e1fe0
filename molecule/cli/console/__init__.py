"""The `molecule console` command: a loopback proxy that signs a browser in to a cluster."""
