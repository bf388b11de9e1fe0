"""Commands and helpers for certificates, joining, Kubernetes and offline restore."""
