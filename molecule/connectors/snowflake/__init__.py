"""The `snowflake` connector, which uses the official driver.

The tests use fakesnow, so the connector relies on these assumptions. Each is followed by its page
under https://docs.snowflake.com/en/.

fakesnow exercises these:

* Unquoted names are stored in upper case. Quoted names keep their case, and have up to 255
  characters (sql-reference/identifiers-syntax). fakesnow ignores case in lookups.
* `?` binds a value, and JSON is bound as a string (sql-reference/bind-variables).
* `DESCRIBE TABLE` gives each column's type, default and masking policy
  (sql-reference/sql/desc-table). fakesnow has no policies.
* `PUT` uploads to a stage, on the hosts that the allow list names (sql-reference/sql/put,
  sql-reference/functions/system_allowlist). fakesnow has no S3, Azure or encryption.
* `COPY` reads Parquet unchanged with `USE_LOGICAL_TYPE`, without `BINARY_AS_TEXT` and with an empty
  `NULL_IF` (sql-reference/sql/copy-into-table). fakesnow ignores these options.
* `ADD COLUMN` accepts `IF NOT EXISTS` (sql-reference/sql/alter-table).
* One `MERGE` deletes, updates and inserts, and is deterministic for unique keys
  (sql-reference/sql/merge).
* `INSERT OVERWRITE` is part of the open transaction (sql-reference/sql/insert).
* DDL commits the open transaction. With `AUTOCOMMIT` off, DML never commits by itself
  (sql-reference/transactions).

`tests/connectors/snowflake_server.py` adds these as documented, which checks the connector but not
the assumption:

* An RSA key of 2048 bits signs a JWT that names the account, user and key fingerprint
  (user-guide/key-pair-auth, user-guide/key-pair-auth-troubleshooting).
* An `UPDATE` blocks other updates of its table until its transaction ends. A transaction is rolled
  back when its session ends, or when it blocks another and is idle for five minutes
  (sql-reference/transactions).
* Replacing a table with a clone is atomic, and `COPY GRANTS` keeps the replaced table's grants
  (sql-reference/sql/create-clone). The mock has no grants.

Nothing exercises these:

* Numbers, strings and bytes have the limits of `limits.py` (sql-reference/data-types-numeric,
  sql-reference/data-types-text).
* `PARSE_JSON` keeps only fixed-point numbers exactly (sql-reference/functions/parse_json).
* Temporary tables and stages end with their session (user-guide/tables-temp-transient).
* A new session sees all earlier commits, but an older one may not (sql-reference/transactions).
* A session can opt out of error logging, which would skip rejected rows
  (user-guide/data-engineering/error-logging-dml).
* The queries of a session that has ended are cancelled within minutes (sql-reference/parameters).

Those pages do not confirm these:

* A clone has its table's policies and tags, and a column that a row access policy uses cannot be
  dropped. The mock only copies policies.
* `DESCRIBE TABLE`, `POLICY_REFERENCES` or `TAG_REFERENCES_ALL_COLUMNS` shows a table's owner each
  protected column.
* `DROP CLUSTERING KEY` succeeds on a table that has none, and `SHOW TABLES` reports a transient
  table's kind as `TRANSIENT`.
* A `MERGE` or `INSERT OVERWRITE` acts on the latest version of its table, even if another session
  has only just committed it. `READ_CONSISTENCY_MODE = 'GLOBAL'` guarantees this.
* Times in results are encoded as the driver's source code expects.
* The error numbers that select a code and a fix are right. An unknown number is reported with
  Snowflake's own message.
* `CURRENT_WAREHOUSE()`, `CURRENT_DATABASE()` and `CURRENT_SCHEMA()` are null if the role cannot use
  the object.
"""
