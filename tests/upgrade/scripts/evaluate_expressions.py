"""Print the result of each expression for each record, as release 0.8.0 evaluates them.

The input is `{"sources": [...], "records": [...], "types": {...}}`. A result is a list with the
value, or an empty list if there is none or the expression fails.
"""

import sys

from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from molecule.model.errors import StepError

given, engine = lossless_json.loads(sys.stdin.read()), create_engine("jlens", Limits())


def result(expression, record):
    try:
        value = expression.of(record, {}, Names(), given["types"])
    except StepError:
        return []
    return [] if value is NOTHING else [value]


expressions = [compile_one(source, engine) for source in given["sources"]]
results = [[result(one, record) for record in given["records"]] for one in expressions]
sys.stdout.buffer.write(lossless_json.dumps(results))
