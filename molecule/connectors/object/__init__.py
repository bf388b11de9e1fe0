"""The `object` connector and its operations for S3, Google Cloud Storage and Azure."""
