"""Extra environments for the tests of queues, lists and approvals."""

import json

from tests.cluster import processes

HANDS = """molecule: 2
process: hands
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: each, type: split, path: 'names.{"name": $}'}
  - {id: hand, type: queue.put, queue: handed, key: name}
"""
TAKES = processes.ONCE.replace("process: once", "process: takes").replace(
    "{type: manual}", "{type: queue, queue: handed, every: 200ms}"
)
GATHERS = """molecule: 2
process: gathers
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: gather, type: collect, by: of, max: 2, timeout: 1h}
  - {id: whole, type: aggregate, by: {name: of}, count: n, list: {names: name}}
"""
COMPARES = """molecule: 2
process: compares
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: each, type: split, path: rows}
  - {id: changes, type: diff, by: id}
  - {id: names, type: map, to: {change: change, key: key}}
"""


def queued(*, target: str) -> dict[str, str]:
    """Return the files of an environment whose processes use queues, `collect` and `diff`."""
    environment = {
        "environment": "queued",
        "connections": {"target": {"base_url": target}},
        "triggers": {"takes": "on"},
    }
    return {
        "processes/hands.yaml": HANDS,
        "processes/takes.yaml": TAKES,
        "processes/gathers.yaml": GATHERS,
        "processes/compares.yaml": COMPARES,
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/queued.yaml": json.dumps(environment),
    }


DECIDES = """molecule: 2
process: decides
owner: tests@example.com
trigger: {type: manual}
steps:
  - {id: release, type: approval, show: {asks: name}}
  - {id: work, type: dispatch, process: "works-${decision.choice}", wait: true}
"""


def deciding(*, target: str) -> dict[str, str]:
    """Return the files of an environment in which an approval selects the next process."""
    environment = {"environment": "deciding", "connections": {"target": {"base_url": target}}}
    return {
        "processes/decides.yaml": DECIDES,
        "processes/works.yaml": processes.ONCE.replace("process: once", "process: works-approve"),
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/deciding.yaml": json.dumps(environment),
    }
