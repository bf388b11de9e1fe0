"""The manual's example for profiles creates each missing record once."""

from pathlib import Path

import yaml

from tests.connectors.profiles.desk import serving
from tests.generated.operator.targets import repository

PROFILE = """protocol: http
title: Desk
records:
  users: {list: /users, by: link, find: "/users?email=${match.email}", fields: {email: string}}
"""
SAVE = """
  - {id: row, type: map, to: {id: row, n: user.id}}
  - {id: save, type: sql.upsert, connection: db, table: marks, match: id}
"""


async def test_a_repeated_key_creates_one_record(shop):
    manual = (Path(__file__).parents[4] / "docs/extending/profiles.md").read_text()
    section = manual.partition("### Find or create\n")[2]
    steps = section.partition("```yaml\n")[2].partition("```")[0]
    process = yaml.safe_load(f"molecule: 2\nprocess: job\ntrigger: {{type: manual}}\n{steps}{SAVE}")
    emails = ["a@x.test", "a@x.test", "b@x.test", "a@x.test", "old@x.test"]
    created = [{"id": 1, "email": "a@x.test"}, {"id": 2, "email": "b@x.test"}]
    async with serving([], [], [], [], [{"id": 9, "email": "old@x.test"}], *created) as server:
        connections = shop.connections | {"desk": ("http", {"base_url": server.url})}
        files = repository([process], connections)
        await shop.node.apply({**files, "connectors/desk.yaml": PROFILE})
        await shop.run(*({"row": row, "email": email} for row, email in enumerate(emails)))
    posted = [body for method, _, body in server.requests if method == "POST"]
    assert posted == [{"email": "a@x.test"}, {"email": "b@x.test"}]
    assert shop.rows("marks") == list(enumerate([1, 1, 2, 1, 9]))
