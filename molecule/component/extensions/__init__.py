"""The boundary between the runtime and the components of extensions."""
