"""The releases and extras that the built-in components declare in their specs.

`./dev docs` generates this file for the layers that may not import components. Do not edit it.
"""

from typing import Final

COMPONENTS: Final[dict[str, int]] = {
}

FIELDS: Final[dict[tuple[str, str], int]] = {
}

ENVIRONMENT_FIELDS: Final[dict[tuple[str, str], int]] = {
}

EXTRA_MODULES: Final[dict[str, tuple[str, ...]]] = {
    "amqp": ("aio_pika",),
    "as2": ("asn1crypto",),
    "delta": ("deltalake", "obstore"),
    "ftp": ("aioftp",),
    "http": ("aiohttp",),
    "iceberg": ("pyiceberg", "obstore"),
    "kafka": ("aiokafka",),
    "kerberos": ("gssapi", "krb5", "spnego"),
    "mail": ("aiosmtplib", "imapclient"),
    "mqtt": ("aiomqtt",),
    "mysql": ("aiomysql", "sqlalchemy"),
    "nats": ("nats",),
    "ntlm": ("spnego",),
    "object": ("obstore",),
    "oracle": ("oracledb", "sqlalchemy"),
    "pgp": ("pysequoia", "openpgp"),
    "postgres": ("asyncpg", "sqlalchemy"),
    "redis": ("redis",),
    "sftp": ("asyncssh",),
    "singer": ("uv",),
    "smb": ("smbprotocol",),
    "snowflake": ("snowflake",),
    "soap": ("aiohttp", "lxml"),
    "sqlite": ("sqlalchemy",),
    "sqlserver": ("mssql_python", "sqlalchemy"),
}

CONNECTOR_EXTRAS: Final[dict[str, str]] = {
    "amqp": "amqp",
    "as2": "as2",
    "delta": "delta",
    "fhir": "http",
    "ftp": "ftp",
    "http": "http",
    "hubspot": "http",
    "iceberg": "iceberg",
    "kafka": "kafka",
    "mail": "mail",
    "mqtt": "mqtt",
    "nats": "nats",
    "object": "object",
    "odata": "http",
    "pgp": "pgp",
    "redis": "redis",
    "salesforce": "http",
    "sftp": "sftp",
    "smb": "smb",
    "snowflake": "snowflake",
    "soap": "soap",
}
