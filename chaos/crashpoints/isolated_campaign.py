"""Check one script and print the result as JSON.

Usage: `python -m chaos.crashpoints.isolated_campaign SCRIPT`.
"""

import json
import sys

from chaos.crashpoints.campaign import run

if __name__ == "__main__":
    print(json.dumps(run(sys.argv[1]).to_json()))
