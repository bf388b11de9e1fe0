"""The releases and extras that the built-in components declare in their specs.

`./dev docs` generates this file for the layers that may not import components. Do not edit it.
"""

from typing import Final

COMPONENTS: Final[dict[str, int]] = {}

FIELDS: Final[dict[tuple[str, str], int]] = {
    ("amqp", "format=mt940"): 13,
    ("amqp1", "format=mt940"): 13,
    ("approval", "on_reject"): 13,
    ("data.decompress", "as=pdf"): 13,
    ("delta.write", "if_incomplete"): 13,
    ("delta.write", "time_zone"): 13,
    ("file.read", "format=mt940"): 13,
    ("file.watch", "format=mt940"): 13,
    ("file.write", "if_incomplete"): 13,
    ("ftp.read", "format=mt940"): 13,
    ("ftp.watch", "format=mt940"): 13,
    ("ftp.write", "if_incomplete"): 13,
    ("http.listen", "dedup=none"): 13,
    ("http.request", "atomic"): 13,
    ("hubspot.upsert", "partial"): 13,
    ("iceberg.write", "if_incomplete"): 13,
    ("iceberg.write", "time_zone"): 13,
    ("kafka", "format=mt940"): 13,
    ("map", "partial"): 13,
    ("mqtt", "format=mt940"): 13,
    ("nats", "format=mt940"): 13,
    ("object.get", "format=mt940"): 13,
    ("object.put", "if_incomplete"): 13,
    ("object.watch", "format=mt940"): 13,
    ("redis", "format=mt940"): 13,
    ("respond", "layout"): 13,
    ("salesforce.update", "partial"): 13,
    ("salesforce.upsert", "partial"): 13,
    ("sftp.read", "format=mt940"): 13,
    ("sftp.watch", "format=mt940"): 13,
    ("sftp.write", "if_incomplete"): 13,
    ("smb.read", "format=mt940"): 13,
    ("smb.watch", "format=mt940"): 13,
    ("smb.write", "if_incomplete"): 13,
    ("snowflake.write", "if_incomplete"): 13,
    ("snowflake.write", "time_zone"): 13,
    ("split", "format=mt940"): 13,
    ("sql.call", "time_zone"): 13,
    ("sql.delete", "time_zone"): 13,
    ("sql.execute", "if_incomplete"): 13,
    ("sql.execute", "table_rules"): 13,
    ("sql.execute", "time_zone"): 13,
    ("sql.insert", "time_zone"): 13,
    ("sql.lookup", "time_zone"): 13,
    ("sql.query", "time_zone"): 13,
    ("sql.replace", "time_zone"): 13,
    ("sql.upsert", "partial"): 13,
    ("sql.upsert", "time_zone"): 13,
    ("sql.write", "if_incomplete"): 13,
    ("sql.write", "time_zone"): 13,
}

ENVIRONMENT_FIELDS: Final[dict[tuple[str, str], int]] = {
    ("http", "refused_if"): 13,
    ("sql", "time_zone"): 13,
}

EXTRA_MODULES: Final[dict[str, tuple[str, ...]]] = {
    "amqp": ("aio_pika",),
    "as2": ("asn1crypto",),
    "delta": ("deltalake", "obstore"),
    "ftp": ("aioftp",),
    "iceberg": ("pyiceberg", "obstore"),
    "kafka": ("aiokafka",),
    "kerberos": ("gssapi", "krb5", "spnego"),
    "mqtt": ("aiomqtt",),
    "mysql": ("aiomysql", "sqlalchemy"),
    "nats": ("nats",),
    "ntlm": ("spnego",),
    "object": ("obstore",),
    "oracle": ("oracledb", "sqlalchemy"),
    "pgp": ("pysequoia", "openpgp"),
    "redis": ("redis",),
    "singer": ("uv",),
    "smb": ("smbprotocol",),
    "snowflake": ("snowflake",),
    "sqlserver": ("mssql_python", "sqlalchemy"),
}

CONNECTOR_EXTRAS: Final[dict[str, str]] = {
    "amqp": "amqp",
    "as2": "as2",
    "delta": "delta",
    "ftp": "ftp",
    "iceberg": "iceberg",
    "kafka": "kafka",
    "mqtt": "mqtt",
    "nats": "nats",
    "object": "object",
    "pgp": "pgp",
    "redis": "redis",
    "smb": "smb",
    "snowflake": "snowflake",
}
