"""Seeded authors edit outdated copies and deploy them in a random order.

The model is a number for each *part*. An author deploys only the parts that it changed.
"""

import os
import random
import re
from dataclasses import dataclass

import pytest

from tests.adapters.node.deployment_site import DESK

ROWS = ("rowa", "rowb", "rowc")
OPTIONAL = (*ROWS, "valuea", "valueb")
IN_VERSION = (*ROWS, "stepa", "stepb", "connection", "schema")
PARTS = (*IN_VERSION, "valuea", "valueb", "host", "header", "route")
TABLE = "tables/names.csv"
SEEDS = int(os.environ.get("MOLECULE_AUTHOR_SEEDS", "1"))


def render(parts, environment):
    word = {name: f"{name}-{number}" for name, number in parts.items()}
    values = ", ".join(f"{name}: {word[name]}" for name in word if name.startswith("value"))
    return {
        "processes/job.yaml": f"""\
molecule: 2
process: job
steps:
  - {{id: a, type: map, to: {{key: '"{word["stepa"]}"'}}}}
  - {{id: b, type: map, to: {{key: '"{word["stepb"]}"'}}}}
  - {{id: check, type: validate, schema: row}}
  - {{id: find, type: lookup, table: names, by: key, set: {{n: name}}}}
  - {{id: send, type: http.request, connection: desk, method: POST, path: /, timeout: 5s}}
""",
        "connections/desk.yaml": f"{DESK}description: {word['connection']}\n",
        "connections/chat.yaml": DESK.replace("desk", "chat"),
        "schemas/row.yaml": f"schema: row\ndescription: {word['schema']}\nfields:\n  key: string\n",
        TABLE: "key,name\nx,y\n" + "".join(f"{row},{word[row]}\n" for row in ROWS if row in word),
        f"environments/{environment}.yaml": f"""\
environment: {environment}
values: {{{values}}}
connections:
  desk: {{base_url: "https://{word["host"]}.invalid", headers: {{X: {word["header"]}}}}}
  chat: {{base_url: "https://chat.invalid"}}
routes:
  ops: {{by: webhook, connection: chat, path: /{word["route"]}}}
""",
    }


async def deployed(api):
    text = "".join((await api("GET environments/prod/files"))["files"].values())
    found = re.findall(rf"({'|'.join(PARTS)})-(\d+)", text)
    assert len(found) == len(dict(found))
    return {name: int(number) for name, number in found}


@dataclass
class Author:
    kind: str
    base: dict
    copy: dict

    def edit(self, rng, number):
        own = {"table": ROWS, "promotion": IN_VERSION}.get(self.kind, PARTS)
        removable = OPTIONAL if self.kind == "files" else ROWS
        for name in rng.sample(own, rng.randrange(3)):
            self.copy[name] = number
            if name in removable and rng.random() < 0.3:
                del self.copy[name]

    async def deploy(self, api, status=200, **options):
        files, base = render(self.copy, "prod"), render(self.base, "prod")
        url, body = "POST apply?environment=prod", {"files": files}
        if self.kind == "promotion":
            await api("POST apply?environment=dev", {"files": render(self.copy, "dev")})
            url = "POST processes/job/promote"
            body = {"from_environment": "dev", "environment": "prod"}
        elif self.kind == "table":
            body = {"files": {TABLE: files[TABLE]}, "base_files": {TABLE: base[TABLE]}}
        elif self.kind == "draft":
            url, body = f"{url}&process=job", {"files": files, "base_files": base}
        return await api(url, body | options, status=status)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEEDS))
@pytest.mark.parametrize("pipeline", ["files", "promotion"])
async def test_no_author_undoes_a_change_by_another(api, pipeline, seed):
    rng, expected = random.Random(seed), dict.fromkeys(PARTS, 0)
    await api("POST apply?environment=prod", {"files": render(expected, "prod")})
    kinds = (pipeline, "draft", "draft", "table")
    authors = [Author(kind, dict(expected), dict(expected)) for kind in kinds]
    for number in range(1, 21):
        author = rng.choice([authors[0], *authors])
        if author.kind != pipeline and rng.random() < 0.3:
            author.base, author.copy = dict(expected), dict(expected)
        author.edit(rng, number)
        base, mine = author.base.get, author.copy.get
        changed = {name for name in PARTS if mine(name) != base(name)}
        contested = {name for name in changed if expected.get(name) not in (base(name), mine(name))}
        choices = {}
        if contested:
            conflicts = (await author.deploy(api, status=409))["conflicts"]
            assert await deployed(api) == expected
            ids = {re.search(r"(\w+)-\d", c["mine"] or c["theirs"])[1]: c["id"] for c in conflicts}
            assert ids.keys() == contested
            choices = {ids[name]: rng.choice(["mine", "theirs"]) for name in sorted(contested)}
            changed -= {name for name in contested if choices[ids[name]] == "theirs"}
        await author.deploy(api, choices=choices)
        expected |= {name: mine(name) for name in changed}
        expected = {name: value for name, value in expected.items() if value is not None}
        author.base = dict(author.copy)
        assert await deployed(api) == expected, f"deployment {number}, by {author.kind}"
