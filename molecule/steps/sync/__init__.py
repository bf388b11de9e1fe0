"""The `sync` step, which keeps the records of two applications in agreement.

The step keeps a *link* for each record, with both sides' IDs and their values when they last
agreed. From both sides and the link, it decides what a record needs. It then commits an intent,
sends the write and reads the record back. A connector only lists, reads and writes records, through
the interface in `molecule/component/sync`.
"""
