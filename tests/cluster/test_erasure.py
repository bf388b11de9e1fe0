"""After an erasure, a person's marker is in no file of any voter, even one that was offline."""

import asyncio
import json

import pytest

from molecule.cli.main import main
from tests.cluster.cluster import NODES, Cluster
from tests.cluster.polling import retry_until_success, wait_for
from tests.cluster.test_credentials import holding

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

ERASED, OTHER, ENCRYPTED = "erased-6c1f0d92ab", "other-83be41f7c5", "hidden-2d90a7e6f4"
NEIGHBOUR = "next-51d7c0e3b8"
OPTIONS = "{track: {patient: patient}, concurrency: {by: patient}, on_dead_letter: hold_key}"
PROCESSES = {
    "admits": """
  - {id: first, type: dedup, key: patient, window: 1h}
  - {id: bill, type: http.request, connection: target, method: POST, path: "/told/${patient}",
     effect: once, effect_key: patient, output: keep}
  - {id: child, type: dispatch, process: untracked, wait: true}
  - {id: small, type: map, to: {patient: patient}}
  - {id: keep, type: table.put, table: patients, key: patient}
  - {id: enqueue, type: queue.put, queue: visits, key: patient}
""",
    "spreads": "[{id: each, type: foreach, spread: true, concurrency: 2, steps: [{id: n, "
    "type: log, "
    'message: "${patient}"}]}]',
    "fails": '[{id: fail, type: raise, code: NO_BED, message: "no bed for ${patient}"}]',
    "rejects": '[{id: bad, type: raise, code: BAD, message: "${patient}", on_error: dead_letter}]',
    "collects": "[{id: small, type: map, to: {patient: patient}}, "
    "{id: c, type: collect, by: \"'ward'\", max: 9, timeout: 1h}, {id: n, type: log, message: x}]",
    "waits": "[{id: answer, type: await, signal: go}]",
}
LISTS = """process: lists
options: {track: {patient: patient}}
steps:
  - {id: rows, type: split, path: rows}
  - {id: note, type: log, message: "saw ${patient}"}
  - {id: row, type: map, to: {name: name, bad: bad, ward: $parent.ward}}
  - {id: bad, type: raise, code: BAD, message: "${name}", when: bad, on_error: dead_letter}
  - {id: each, type: foreach, spread: true, concurrency: 2,
     steps: [{id: n, type: log, message: "${name}"}]}
"""


class ClinicCluster(Cluster):
    async def apply(self):
        head = "molecule: 2\ntrigger: {type: manual}\n"
        files = {
            f"processes/{name}.yaml": f"{head}process: {name}\noptions: {OPTIONS}\nsteps: {steps}\n"
            for name, steps in PROCESSES.items()
        }
        files["processes/untracked.yaml"] = (
            head + 'process: untracked\nsteps: [{id: note, type: log, message: "${patient}"}]\n'
        )
        files["processes/lists.yaml"] = head + LISTS
        files["connections/target.yaml"] = "connection: target\nconnector: http\n"
        files["environments/clinic.yaml"] = (
            "environment: clinic\nrecord_documents: on\n"
            f"connections: {{target: {{base_url: '{self.recorder.url}'}}}}\n"
        )
        await self.deployed(files, "clinic")

    async def admit(self, process, person, key):
        document = {"patient": person, "scan": f"{person} " * 6_000}
        body = {"process": process, "input": document}
        response = await retry_until_success(lambda: self.post("/api/v1/executions", body, key=key))
        return response.json()["execution"]

    async def plant(self, person):
        """Store the person's key in every kind of data, and return the executions by process."""
        ids = {name: await self.admit(name, person, f"{name}-{person}") for name in PROCESSES}
        await self.all_completed([ids["admits"], ids["spreads"], ids["collects"]])
        await self.ended(ids["rejects"])
        await self.ended(ids["fails"])
        await self.becomes(ids["waits"], lambda shown: shown["state"] == "WAITING", what="waits")
        signal = f"/api/v1/executions/{ids['waits']}/signals/early"
        await retry_until_success(lambda: self.post(signal, {"data": person}, key=person))
        path = f"/api/v1/executions/{ids['fails']}/retry"
        retry = await retry_until_success(lambda: self.post(path, {}, key=f"retry-{person}"))
        await self.ended(retry.json()["execution"])
        return ids

    async def plant_list(self, person):
        """Run a list in which the person and two others each have a good and a bad row."""
        rows = [
            {"patient": each, "name": f"name{each}", "bad": is_bad}
            for each in (person, NEIGHBOUR, "third-person")
            for is_bad in (False, True)
        ]
        body = {"process": "lists", "input": {"ward": "east", "rows": rows}}
        response = await retry_until_success(
            lambda: self.post("/api/v1/executions", body, key=f"list-{person}")
        )
        await self.ended(response.json()["execution"])

    def files_with(self, person, node):
        return holding(self.place(node).data, person.encode())


def own_data(records):
    return [record for record in records if record["kind"] != "dead_letter_record"]


async def test_a_person_is_erased_from_every_voter(tmp_path, capsys):
    async def cli(*words, code=0):
        capsys.readouterr()
        context = cluster.local.files.folder / "context.json"
        status = await asyncio.to_thread(main, [*words, "--context", str(context)])
        printed = "".join(capsys.readouterr())
        assert status == code, printed
        return printed

    async def exported(person):
        path = tmp_path / cluster.name("export")
        await cli("erase", "--track", f"patient={person}", "--export", str(path))
        return [json.loads(line) for line in path.read_text().splitlines()]

    async with ClinicCluster(tmp_path) as cluster:
        await cluster.plant(OTHER)
        planted = await cluster.plant(ERASED)
        await cluster.plant_list(ERASED)
        neighbours = await exported(NEIGHBOUR)
        assert ERASED not in json.dumps(neighbours)
        others = await exported(OTHER)
        kinds = {record["kind"] for record in others}
        assert kinds == {"execution", "dead_letter", "queue_item", "table_row"}
        assert {record["location"] for record in others} >= {*PROCESSES, "untracked"}
        assert ERASED not in json.dumps(others)
        offline = await cluster.follower()
        await cluster.read("cluster", at=offline, fresh="true")
        await cluster.kill(offline)
        assert all(cluster.files_with(ERASED, node) for node in NODES)

        erase = ("erase", "--track", f"patient={ERASED}")
        assert "add --cancel" in await cli(*erase, "--plan")
        assert "case number" in await cli(*erase, "--yes", "--reason", f"for {ERASED}", code=1)
        await cli("retention", "hold", "clinic", "case-7", "--reason", "litigation")
        assert "legal hold" in await cli(*erase, "--yes", "--cancel", code=1)
        await cli("retention", "release", "clinic", "case-7", "--yes")
        await cli("retention", "set", "clinic", "--keep", "400d", "--yes")
        assert "clinic" in await cli("retention", "policies")
        await cli("retention", "unset", "clinic", "--yes")
        assert offline in await cli(*erase, "--yes", "--cancel", "--wait")
        for node in set(NODES) - {offline}:
            assert cluster.files_with(ERASED, node) == []

        await cluster.start(offline)

        async def is_clean():
            return not cluster.files_with(ERASED, offline) or None

        await wait_for(is_clean, "the scrub", 120, lambda: cluster.files_with(ERASED, offline))
        assert await exported(OTHER) == others
        # The person's dead letter had a copy of the list as its `$parent`.
        assert own_data(await exported(NEIGHBOUR)) == own_data(neighbours) != []
        assert all(cluster.files_with(OTHER, node) for node in NODES)
        audit = await cli("audit", "list", "--limit", "500", "-o", "json")
        assert "data.erase" in audit
        assert "data.export" in audit
        assert ERASED not in audit

        assert await cluster.admit("admits", ERASED, f"admits-{ERASED}") == planted["admits"]
        await cluster.all_completed([await cluster.admit("admits", ERASED, "duplicate")])
        assert cluster.recorder.count(ERASED) == 1

        await retry_until_success(lambda: cluster.put("/api/v1/environments/clinic/encryption", {}))
        await cluster.plant(ENCRYPTED)
        assert len(await exported(ENCRYPTED)) == len(others)
        await cluster.plant_list(ENCRYPTED)
        await cli("erase", "--track", f"patient={ENCRYPTED}", "--yes", "--cancel")
        assert await exported(ENCRYPTED) == []
        assert await exported(OTHER) == others
