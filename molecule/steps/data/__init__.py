"""The `data.*` steps, which encode, compress, encrypt and sign strings and bytes."""
