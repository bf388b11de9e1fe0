"""The process definitions of the cluster tests, named after what they do to the target."""

import json
from pathlib import Path
from textwrap import indent
from typing import Final

ENVIRONMENT: Final = "test"
NOWHERE: Final = "http://127.0.0.1:9"

_HEAD: Final = """molecule: 2
process: {process}
owner: tests@example.com
trigger: {{type: manual}}
"""

_TELL: Final = """  - id: {id}
    type: http.request
    connection: target
    method: POST
    path: "/told/${{name}}{suffix}"
    effect: once
    timeout: 5s
    output: keep
"""

_VERIFY: Final = """    verify:
      steps:
        - id: ask_{id}
          type: http.request
          connection: target
          path: "/told/${{name}}{suffix}"
          timeout: 5s
      done_if: status = 200
      not_done_if: status = 404
"""

NOTHING: Final = _HEAD.format(process="nothing") + "steps: [{id: note, type: log, message: ran}]\n"

ONCE: Final = (
    _HEAD.format(process="once") + "steps:\n" + (_TELL + _VERIFY).format(id="tell", suffix="")
)

BLIND: Final = _HEAD.format(process="blind") + "steps:\n" + _TELL.format(id="tell", suffix="")

TEN: Final = (
    _HEAD.format(process="ten")
    + "steps:\n"
    + "".join(
        (_TELL + _VERIFY).format(id=f"tell{number}", suffix=f"-{number}") for number in range(1, 11)
    )
)

PATIENT: Final = TEN.replace("process: ten", "process: patient").replace("5s", "60s")
"""For calls that block while no node is killed. After a kill, effects stay in doubt this long."""

KEEPS: Final = (
    _HEAD.format(process="keeps")
    + """steps:
  - {id: found, type: table.get, table: kept, key: name, missing: "null", output: {into: before}}
  - {id: keep, type: table.put, table: kept, key: name, value: {before: "${before}"}}
"""
)

READS: Final = (
    _HEAD.format(process="reads")
    + """steps:
  - id: read
    type: http.request
    connection: target
    path: "/read/${name}"
    timeout: 60s
"""
)

BESIDE: Final = (
    _HEAD.format(process="beside")
    + """steps:
  - id: both
    type: parallel
    paths:
      tells:
"""
    + indent((_TELL + _VERIFY).format(id="tell", suffix=""), "      ").replace("5s", "10s")
    + """      reads:
        - id: read
          type: http.request
          connection: target
          path: "/read/${name}-read"
          timeout: 60s
"""
)

KEYED: Final = (
    _HEAD.format(process="keyed")
    + "options: {concurrency: {by: key, limit: 1}}\nsteps:\n"
    + (_TELL + _VERIFY).format(id="tell", suffix="").replace("5s", "60s")
)
"""For tests that kill no node: see `PATIENT`."""

NUMBERS: Final = (
    _HEAD.format(process="numbers")
    + "steps: [{id: shape, type: map, to: {minutes: $number(delay)}}]\n"
)

ENDLESS: Final = (
    _HEAD.format(process="endless")
    + """steps:
  - id: shape
    type: map
    to: {never: "($f := function($n) {$f($n + 1)}; $f(1))"}
"""
)

HUNGRY: Final = (
    _HEAD.format(process="hungry")
    + """steps:
  - id: shape
    type: map
    to: {much: "$map([1..9999999], function($n) {[1..9999999]})"}
"""
)

WAITS: Final = (
    _HEAD.format(process="waits")
    + "steps:\n"
    + (_TELL + _VERIFY).format(id="before", suffix="-before")
    + """  - {id: rest, type: wait, until: due}
"""
    + (_TELL + _VERIFY).format(id="behind", suffix="-behind")
)

AWAITS: Final = (
    _HEAD.format(process="awaits")
    + "steps:\n"
    + (_TELL + _VERIFY).format(id="before", suffix="-before")
    + """  - {id: answer, type: await, signal: approved, output: {into: answer}}
"""
    + (_TELL + _VERIFY).format(id="behind", suffix="-behind")
)

UNDOES: Final = (
    _HEAD.format(process="undoes")
    + """steps:
  - id: trip
    type: try
    body:
"""
    + indent((_TELL + _VERIFY).format(id="book", suffix="-book"), "    ")
    + "        undo:\n"
    + indent((_TELL + _VERIFY).format(id="cancel", suffix="-cancel"), "        ")
    + """      - id: look
        type: repeat
        until: $execution.round = 2
        max: 2
        delay: 20s
        steps: [{id: read, type: http.request, connection: target, path: "/read/${name}-look"}]
      - {id: full, type: raise, code: FULL}
    catch: [{errors: [FULL], steps: [{id: told, type: log, message: "no room"}]}]
"""
)
"""Reads twice and then compensates its effect."""

LATE: Final = (
    _HEAD.format(process="late")
    + """options: {timeout: 30s}
steps:
  - {id: answer, type: await, signal: never}
"""
)

FRAGILE: Final = (
    _HEAD.format(process="fragile")
    + "options: {concurrency: {by: key, limit: 1}}\nsteps:\n"
    + (_TELL + _VERIFY).format(id="tell", suffix="").replace("target", "fragile")
    + "    retry: {max: 4, first: 1s, cap: 1s}\n"
)
"""If a worker dies while it retries the unavailable target, the effect is in doubt."""

PACED: Final = (
    _HEAD.format(process="paced")
    + "steps:\n"
    + (_TELL + _VERIFY)
    .format(id="tell", suffix="")
    .replace("connection: target", "connection: paced")
)

NARROW: Final = (
    _HEAD.format(process="narrow")
    + "steps:\n"
    + _TELL.format(id="tell", suffix="").replace("target", "narrow").replace("5s", "60s")
)

LISTENS: Final = (
    _HEAD.format(process="listens").replace(
        "{type: manual}", '{type: http.listen, path: "/listens/{name}", timeout: 60s, dedup: none}'
    )
    + """steps:
  - {id: take, type: map, to: {name: $trigger.path.name}}
"""
    + (_TELL + _VERIFY).format(id="tell", suffix="")
)

RESPONDS: Final = (
    _HEAD.format(process="responds").replace(
        "{type: manual}", '{type: http.listen, path: "/responds/{name}", timeout: 60s, dedup: none}'
    )
    + """steps:
  - {id: take, type: map, to: {name: $trigger.path.name}}
  - {id: answer, type: respond, status: 202, headers: {x-name: "${name}"}, body: {at: "${name}"}}
"""
    + (_TELL + _VERIFY).format(id="tell", suffix="")
)

_VOLATILE: Final = "options: {durability: volatile}\n"

QUICK: Final = (
    _HEAD.format(process="quick") + _VOLATILE + "steps: [{id: note, type: log, message: ran}]\n"
)

LOOKS: Final = (
    _HEAD.format(process="looks")
    + _VOLATILE
    + """steps:
  - id: read
    type: http.request
    connection: target
    path: "/read/${name}"
    timeout: 60s
"""
)

ASKED: Final = (
    _HEAD.format(process="asked").replace(
        "{type: manual}", '{type: http.listen, path: "/asked/{name}", timeout: 60s}'
    )
    + _VOLATILE
    + """steps:
  - {id: take, type: map, to: {name: $trigger.path.name}}
  - {id: answer, type: respond, status: 202, headers: {x-name: "${name}"}, body: {at: "${name}"}}
  - id: read
    type: http.request
    connection: target
    path: "/read/${name}"
    timeout: 60s
"""
)

FILES: Final = """molecule: 2
process: files
owner: tests@example.com
accept_warnings: [missing_once_per]
trigger:
  type: file.watch
  connection: inbox
  pattern: "*.csv"
  format: csv
  per: document
  after: {completed: {move: done/}, failed: {move: failed/}}
steps:
""" + (_TELL + _VERIFY).format(id="tell", suffix="")


TICKS: Final = """molecule: 2
process: ticks
owner: tests@example.com
trigger: {type: schedule, every: 1s, missed: all}
steps:
  - id: name
    type: map
    to: {name: '"NAME." & $replace($trigger.nominal, ":", "-")'}
""" + (_TELL + _VERIFY).format(id="tell", suffix="")


def ticking(name: str, *, target: str, is_on: bool) -> dict[str, str]:
    """Return the files of environment `name`, which causes the effect `name.TIME` every second.

    Test files share a cluster and its target, so each needs its own name.
    """
    environment = {
        "environment": name,
        "connections": {"target": {"base_url": target}},
        "triggers": {"ticks": "on" if is_on else "off"},
    }
    return {
        "processes/ticks.yaml": TICKS.replace("NAME", name),
        "connections/target.yaml": "connection: target\nconnector: http\n",
        f"environments/{name}.yaml": json.dumps(environment),
    }


def guarded(*, target: str) -> dict[str, str]:
    """Return the files of an environment whose circuit breaker stays open after two failures."""
    environment = {"environment": "guarded", "connections": {"guarded": {"base_url": target}}}
    return {
        "processes/guarded.yaml": _HEAD.format(process="guarded")
        + "steps:\n"
        + _TELL.format(id="tell", suffix="").replace("target", "guarded")
        + "    retry: {max: 4, first: 1s, cap: 1s}\n",
        "connections/guarded.yaml": (
            "connection: guarded\nconnector: http\nbreaker: {failures: 2, within: 60s, open: 1h}\n"
        ),
        "environments/guarded.yaml": json.dumps(environment),
    }


def repairing(*, target: str) -> dict[str, str]:
    """Return the files of an environment whose process accepts only documents with a valid code."""
    environment = {"environment": "repairing", "connections": {"target": {"base_url": target}}}
    return {
        "processes/repaired.yaml": _HEAD.format(process="repaired")
        + "options: {concurrency: {by: key}, on_dead_letter: hold_key}\n"
        + "steps:\n"
        + _TELL.format(id="first", suffix="-first")
        + "  - {id: check, type: assert, that: code = 'right', on_error: dead_letter}\n"
        + _TELL.format(id="last", suffix="-last"),
        "connections/target.yaml": "connection: target\nconnector: http\n",
        "environments/repairing.yaml": json.dumps(environment),
    }


LARGE: Final = (
    _HEAD.format(process="large")
    + """steps:
  - id: read
    type: file.read
    connection: inbox
    path: "${name}"
    format: bytes
    large: true
    timeout: 60s
  - {id: rows, type: split, format: csv}
  - id: each
    type: foreach
    pass_output: false
    steps:
      - {id: short, type: map, to: {name: name}}
"""
    + indent((_TELL + _VERIFY).format(id="tell", suffix=""), "    ")
)


def repository(*, target: str, inbox: Path, fragile: str = NOWHERE) -> dict[str, str]:
    """Return the files to deploy."""
    processes = {
        "nothing": NOTHING,
        "once": ONCE,
        "blind": BLIND,
        "ten": TEN,
        "patient": PATIENT,
        "reads": READS,
        "beside": BESIDE,
        "keyed": KEYED,
        "numbers": NUMBERS,
        "endless": ENDLESS,
        "hungry": HUNGRY,
        "files": FILES,
        "large": LARGE,
        "waits": WAITS,
        "awaits": AWAITS,
        "undoes": UNDOES,
        "late": LATE,
        "keeps": KEEPS,
        "fragile": FRAGILE,
        "paced": PACED,
        "narrow": NARROW,
        "listens": LISTENS,
        "responds": RESPONDS,
        "quick": QUICK,
        "looks": LOOKS,
        "asked": ASKED,
    }
    environment = {
        "environment": ENVIRONMENT,
        "connections": {
            "target": {"base_url": target},
            "fragile": {"base_url": fragile},
            "paced": {"base_url": fragile},
            "narrow": {"base_url": fragile},
            "inbox": {"root": str(inbox)},
        },
        "triggers": {"files": "on", "listens": "on", "responds": "on", "asked": "on"},
    }
    return {
        **{f"processes/{name}.yaml": text for name, text in processes.items()},
        "connections/target.yaml": "connection: target\nconnector: http\noptions: {pool: 200}\n",
        "connections/fragile.yaml": (
            "connection: fragile\nconnector: http\nbreaker: {failures: 3, within: 60s, open: 2s}\n"
        ),
        "connections/paced.yaml": (
            "connection: paced\nconnector: http\nrate: {limit: 4, per: 1s}\n"
        ),
        "connections/narrow.yaml": "connection: narrow\nconnector: http\nconcurrency: 2\n",
        "connections/inbox.yaml": "connection: inbox\nconnector: file\n",
        f"environments/{ENVIRONMENT}.yaml": json.dumps(environment),
    }
