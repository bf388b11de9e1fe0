"""Run repeated PostgreSQL calls as prepared statements, without reading the catalog each time.

A query qualifies if it last took less than 250 ms apart from the network. It takes one round trip,
or two if it calls an uncommon or user-defined function. After 10 idle seconds, a listener's first
call takes one more, which checks the session and renews that call's statement.

A one-row upsert that is delayed by more than two seconds is rolled back and sent again, so a lost
worker's write cannot arrive much later.

These calls read the catalog each time, and cost about three times as much CPU:

* Calls through a connection pooler.
* Deletes, batched writes with `exactly_once`, and writes with `returning`, `create` or
  `new_columns: add`.
* Inserts and upserts into views, and into tables with triggers, rules, partitions or row-level
  security.
"""
