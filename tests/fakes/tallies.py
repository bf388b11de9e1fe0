"""Build the tally that a worker reports."""

import orjson

from molecule.model.records import tally


def load_tally(rows=10, *, system="erp/orders", **counts):
    """Return the packed tally of `rows` inputs and one write, which has these raw counts."""
    write = [["store", "target", system, "", "", 0], {"received": rows, "done": rows, **counts}]
    return tally.pack(orjson.dumps([["inbox", rows, "records", 0], write]))
