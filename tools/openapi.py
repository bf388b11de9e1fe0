"""Print the REST API's OpenAPI document, from which the console's types are generated."""

import json
import sys
from typing import cast

from molecule.api.application import build
from molecule.api.http.node_client import NodeClient
from molecule.config import Limits

if __name__ == "__main__":
    # Describing the routes sends no request, so it needs no node.
    json.dump(build(cast("NodeClient", None), Limits()).openapi(), sys.stdout)
