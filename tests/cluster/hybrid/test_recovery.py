"""What reaches a site's target after its hub has lost state, or is replaced."""

import asyncio
import contextlib
import json
import re
import shutil
import sys
from pathlib import Path

import pytest
import yaml

from molecule.hybrid.recovery.held_changes import rolls_out
from molecule.model.operations.catalog import named_operations
from tests.cluster.hybrid.harness import Hybrid, Member, Spec
from tests.cluster.hybrid.test_deployment import API, apply, attach, rollout, run
from tests.cluster.polling import retry_until_success, wait_for

pytestmark = [pytest.mark.slow, pytest.mark.asyncio(loop_scope="session")]

KEY = f"{API}/credentials/prod"


class Bank:
    """A target that records the path and the key of each request."""

    async def __aenter__(self):
        self._requests = asyncio.Queue()
        self._server = await asyncio.start_server(self._serve, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_error):
        self._server.close()

    async def _serve(self, reader, writer):
        self._requests.put_nowait((await reader.readuntil(b"\r\n\r\n")).decode())
        writer.write(b"HTTP/1.1 204 No Content\r\nconnection: close\r\n\r\n")
        writer.close()

    async def payment(self, site):
        await run(site, "prod", "pay")
        head = self._requests.get_nowait()
        return head.split()[1], re.search(r"Bearer (\S+)", head)[1]

    def repository(self, account, credential="key", **sites):
        step = {"id": "get", "type": "http.request", "method": "GET", "connection": "bank"}
        files = {
            "processes/pay": {
                "molecule": 2,
                "process": "pay",
                "steps": [step | {"path": f"/{account}"}],
            },
            "connections/bank": {
                "connection": "bank",
                "connector": "http",
                "auth": {"type": "bearer"},
            },
            "environments/prod": {
                "environment": "prod",
                "connections": {"bank": {"base_url": self.url, "credential": credential}},
                "sites": {
                    site: {"connections": {"bank": {"base_url": self.url + path}}}
                    for site, path in sites.items()
                },
            },
        }
        return {f"{path}.yaml": json.dumps(content) for path, content in files.items()}


async def cli(member, *arguments):
    """Return the exit code and the output of a command."""
    command = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "molecule", *arguments, "--context", str(member.context_file)),
        stdin=asyncio.subprocess.DEVNULL,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    printed = (await command.communicate())[0].decode()
    return command.returncode, printed


async def differences(hub, expected):
    """Wait until the hub shows these kinds and names, by site and environment."""
    seen = {}

    async def check():
        seen.clear()
        for hold in (await hub.read("site-differences"))["items"]:
            found = {f"{each['kind']} {each['name']}".strip() for each in hold["differences"]}
            seen[f"{hold['site']}/{hold['environment']}"] = found
        return seen == expected or None

    await wait_for(check, "the differences", 60, lambda: seen)


async def recover(hub, environment, choice, *sites):
    body = {"choice": choice, "sites": list(sites)}
    return await hub.post(f"{API}/environments/{environment}/rollout/recover", body)


@contextlib.asynccontextmanager
async def stopped(hybrid):
    """Yield the data folder of the stopped hub."""
    hub = hybrid.hub
    config = hub.place("n1").config
    await hub.kill("n1")
    yield config.parent / Path(yaml.safe_load(config.read_text())["data"])
    await hub.start("n1")
    for name in hybrid.sites:
        await hybrid.reconnect(name)


async def test_a_hub_from_a_copied_folder_changes_nothing_until_a_person_decides(tmp_path):
    async with Bank() as bank, Hybrid(tmp_path, {"east": Spec(), "west": Spec()}) as hybrid:
        hub, east, west = hybrid.hub, *hybrid.sites.values()
        await hub.put(f"{KEY}/key", {"value": "old"})
        for name in ("prod", "steady"):
            await attach(hybrid, name, sites=["east", "west"])
        await hub.deployed(bank.repository("wrong"), "prod")
        await hub.deployed(echo("steady", "1"), "steady")
        for name in ("prod", "steady"):
            await rollout(hybrid, name, "complete")
        async with stopped(hybrid) as data:
            shutil.copytree(data, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))

        await hub.put(f"{KEY}/key", {"value": "rotated"})
        await hub.put(f"{KEY}/second", {"value": "new"})
        await hub.deployed(bank.repository("right", "second", east="/east"), "prod")
        await attach(hybrid, "later", sites=["east"])
        await hub.deployed(echo("later", "2"), "later")
        for name in ("prod", "later"):
            await rollout(hybrid, name, "complete")
        async with stopped(hybrid) as data:
            shutil.rmtree(data)
            shutil.copytree(tmp_path / "copy", data)

        lost = {"process pay", "settings connections.bank", "credential key", "credential second"}
        later = {"east/later": {"attachment", "process echo"}}
        await differences(hub, {"east/prod": lost, "west/prod": lost} | later)
        await rollout(hybrid, "steady", "complete")
        applied = await retry_until_success(lambda: apply(hub, "prod", bank.repository("third")))
        assert "prod is held at east, west" in " ".join(applied.json()["site_warnings"])
        sites = await rollout(hybrid, "prod", "rolling_out", east="held", west="held")
        assert sites["east"]["error_code"] == "hub_behind"
        assert "connections.bank" in (await cli(hub, "cluster", "held"))[1]
        assert "--yes" in (await cli(hub, "site", "overwrite", "prod"))[1]
        assert "deployed from the hub" in (await apply(east, "later", echo("later", "3"))).text
        assert await bank.payment(east) == ("/east/right", "new")
        assert await bank.payment(west) == ("/right", "new")

        code, printed = await cli(hub, "site", "adopt", "prod", "--site", "east", "--yes")
        assert code == 0, printed
        await differences(hub, {"west/prod": lost - {"process pay"}} | later)
        assert (await recover(hub, "prod", "overwrite", "west")).is_success
        sites = await rollout(hybrid, "prod", "complete")
        assert await bank.payment(east) == ("/east/right", "new")
        assert await bank.payment(west) == ("/right", "old")
        assert [each["state"] for each in sites["east"]["credentials"]] == ["kept", "kept"]

        table = f"{API}/environments/prod/site-table"
        edit = {"cells": {"east": {"credentials.key": "own"}}, "plan": True}
        assert (await hub.post(table, edit)).json()["changes"][0]["was"] == "(kept at the site)"

        printed = (await cli(hub, "site", "overwrite", "later", "--plan"))[1]
        assert "its processes keep running there" in printed
        assert "echo" not in printed
        assert "site attach" in (await recover(hub, "later", "adopt")).text
        await attach(hybrid, "later", sites=["east"])
        await differences(hub, {"east/later": {"settings", "process echo"}})
        adopted = await recover(hub, "later", "adopt")
        assert adopted.is_success, adopted.text
        await rollout(hybrid, "later", "complete")
        await hub.put(f"{KEY}/second", {"value": "newest"})
        await rollout(hybrid, "prod", "complete")
        assert await bank.payment(east) == ("/east/right", "newest")


def echo(environment, expression):
    process = {
        "molecule": 2,
        "process": "echo",
        "steps": [{"id": "a", "type": "map", "to": expression}],
    }
    return {
        f"environments/{environment}.yaml": f"environment: {environment}",
        "processes/echo.yaml": json.dumps(process),
    }


async def test_a_site_keeps_its_credentials_when_its_hub_is_lost_for_good(tmp_path):
    folder = str(tmp_path / "recovered")
    async with Bank() as bank, Hybrid(tmp_path, {"plant": Spec()}) as hybrid:
        plant = hybrid.sites["plant"]
        await hybrid.hub.put(f"{KEY}/key", {"value": "only-copy"})
        await hybrid.hub.put(f"{KEY}/private", {"value": "unused"})
        await attach(hybrid, "prod", sites=["plant"])
        await hybrid.hub.deployed(bank.repository("account"), "prod")
        await rollout(hybrid, "prod", "complete")
        await hybrid.hub.kill("n1")

        code, printed = await cli(plant, "export", "--environment", "prod", "-f", folder)
        assert code == 0, printed
        assert (await plant.request("DELETE", f"{API}/uplink")).is_success
        async with Member(tmp_path / "new", "new", Spec(), is_hub=True) as hub:
            hybrid.hub = hub
            await hybrid.enrol("plant")
            await attach(hybrid, "prod", sites=["plant"])
            sites = await rollout(hybrid, "prod", "empty", plant="held")
            assert "private" not in json.dumps(sites)
            assert "molecule export" in (await recover(hub, "prod", "adopt")).text
            assert await bank.payment(plant) == ("/account", "only-copy")

            code, printed = await cli(hub, "apply", "--environment", "prod", "-f", folder, "--yes")
            assert code == 0, printed
            adopted = await recover(hub, "prod", "adopt")
            assert adopted.is_success, adopted.text
            await rollout(hybrid, "prod", "complete")
            await hub.deployed(bank.repository("next"), "prod")
            await rollout(hybrid, "prod", "complete")
            assert await bank.payment(plant) == ("/next", "only-copy")
            assert len((await plant.read("credentials", environment="prod"))["items"]) == 2

            # A deletion at a hub that knows the credential is a revocation.
            await hub.put(f"{KEY}/key", {"value": "rotated"})
            await rollout(hybrid, "prod", "complete")
            assert await bank.payment(plant) == ("/next", "rotated")
            await hub.request("DELETE", f"{KEY}/key")

            async def is_missing():
                (site,) = (await hub.read("environments/prod/rollout"))["sites"]
                return [each["state"] for each in site["credentials"]] == ["missing"] or None

            await wait_for(is_missing, "the missing credential", 30, lambda: None)
            assert "credential_unavailable" in (await run(plant, "prod", "pay")).text
            plan = await apply(hub, "prod", bank.repository("next"), "apply/plan")
            applied = await apply(hub, "prod", bank.repository("next"))
            for response in (plan, applied):
                warnings = " ".join(response.json()["warnings"])
                assert "site plant will lack the credential key" in warnings
            (warning,) = (await hub.read("environments/prod/rollout"))["warnings"]
            assert warning.startswith("site plant: the credential key is missing")
            code, printed = await cli(hub, "site", "rollout", "prod", "--wait")
            assert "complete: 1 of 1 site deployed, but a credential is missing at 1" in printed
            assert (code, printed.count("molecule credential set key")) == (0, 1), printed

            await plant.put(f"{KEY}/key", {"value": "local"})
            assert (await apply(hub, "prod", bank.repository("next"))).json()["warnings"] == []


def changes(bank):
    """Return a body for each operation that rolls out, in an order in which all succeed."""
    files = bank.repository("later")
    spare = {"connection": "spare", "connector": "http"}
    settings = json.loads(files["environments/prod.yaml"])
    settings["connections"]["spare"] = {"base_url": bank.url}
    connection = {"connections/spare.yaml": spare, "environments/prod.yaml": settings}
    return {
        "APPLY": {"files": files},
        "ROLL_BACK": {"environment": "prod"},
        "PROMOTE": {"from_environment": "dev", "environment": "prod"},
        "DEPLOY_CONNECTION": {"files": {path: json.dumps(one) for path, one in connection.items()}},
        "DELETE_CONNECTION": None,
        "SET_SWITCHES": {"record_documents": True},
        "SET_CREDENTIAL": {"value": "spare"},
        "CHANGE_BINDING": {"credential": "spare", "destinations": ["a.example.com"]},
        "DELETE_CREDENTIAL": None,
        "SET_SITE_CREDENTIAL": {"value": "spare"},
        "DELETE_SITE_CREDENTIAL": None,
        "EDIT_SITE_TABLE": {"cells": {"plant": {"credentials.key": "edited"}}},
        "DELETE_PROCESS": None,
    }


WITHOUT_A_CHANGE_FOR_A_HELD_SITE = {"CREATE_ENVIRONMENT", "ADD_SITE_TO_TABLE"}
NEEDS_A_PROVIDER = {"AUTHORIZE_CREDENTIAL"}


async def test_each_change_that_rolls_out_names_the_held_sites(tmp_path):
    declared = {name: each for name, each in named_operations().items() if rolls_out(each)}
    async with Bank() as bank, Hybrid(tmp_path, {"plant": Spec()}) as hybrid:
        hub, bodies = hybrid.hub, changes(bank)
        others = WITHOUT_A_CHANGE_FOR_A_HELD_SITE | NEEDS_A_PROVIDER | {"APPROVE_PROMOTION"}
        assert bodies.keys() | others == declared.keys()
        assert "site_warnings" not in (await hub.put(f"{KEY}/key", {"value": "old"})).json()
        await attach(hybrid, "prod", sites=["plant"])
        await hub.deployed(bank.repository("account"), "prod")
        files = bank.repository("promoted")
        files["environments/dev.yaml"] = files.pop("environments/prod.yaml").replace("prod", "dev")
        await hub.deployed(files, "dev")
        await rollout(hybrid, "prod", "complete")
        await lose_a_rotation(hybrid, tmp_path)

        paths = (await hub.get("/api/openapi.json")).json()
        for name, operation in declared.items():
            route = operation.route
            responses = paths["paths"][API + route.template][route.method.lower()]["responses"]
            model = responses["200"]["content"]["application/json"]["schema"]["$ref"]
            schema = paths["components"]["schemas"][model.rpartition("/")[2]]
            assert "site_warnings" in schema["properties"], name
        names = {"environment": "prod", "process": "pay", "site": "plant"}
        names |= {"connection": "spare", "credential": "spare"}
        for name, body in bodies.items():
            route = declared[name].route
            path = API + route.template.format_map(names)
            path += "?environment=prod" * (name in ("APPLY", "DELETE_PROCESS"))
            response = await hub.request(route.method, path, json=body)
            assert response.is_success, (name, response.text)
            (warning,) = response.json()["site_warnings"]
            assert "prod is held at plant" in warning, name
        code, printed = await cli(hub, "credential", "delete", "key", "--environment=prod", "--yes")
        assert (code, printed.count("prod is held at plant")) == (0, 1), printed
        assert await bank.payment(hybrid.sites["plant"]) == ("/account", "rotated")


async def test_a_new_site_does_not_get_a_value_that_an_adopted_site_has_replaced(tmp_path):
    fix = "molecule credential set key --environment prod"
    async with Bank() as bank, Hybrid(tmp_path, {"plant": Spec(), "new": Spec()}) as hybrid:
        hub, new = hybrid.hub, hybrid.sites["new"]
        await hub.put(f"{KEY}/key", {"value": "old"})
        await attach(hybrid, "prod", sites=["plant"])
        await hub.deployed(bank.repository("account"), "prod")
        await rollout(hybrid, "prod", "complete")
        await lose_a_rotation(hybrid, tmp_path)
        assert (await recover(hub, "prod", "adopt")).is_success
        await rollout(hybrid, "prod", "complete")
        assert fix in (await cli(hub, "site", "rollout", "prod"))[1]

        assert fix in (await cli(hub, "site", "attach", "prod", "--add", "--site=new", "--plan"))[1]
        await attach(hybrid, "prod", sites=["plant", "new"])

        async def is_withheld():
            sites = (await hub.read("environments/prod/rollout"))["sites"]
            errors = {each["site"]: each["error_code"] for each in sites}
            return errors == {"new": "credential_outdated", "plant": ""} or None

        await wait_for(is_withheld, "the withheld credential", 30, lambda: None)
        assert (await new.read("credentials"))["items"] == []
        assert (await new.read("processes"))["items"] == []

        await hub.put(f"{KEY}/key", {"value": "current"})
        await rollout(hybrid, "prod", "complete")
        assert await bank.payment(new) == ("/account", "current")
        assert (await hub.read("environments/prod/rollout"))["warnings"] == []


async def lose_a_rotation(hybrid, tmp_path):
    """Leave the hub with the former value of `key`, so that it holds the site `plant`."""
    async with stopped(hybrid) as data:
        shutil.copytree(data, tmp_path / "copy", ignore=shutil.ignore_patterns("*.sock"))
    await hybrid.hub.put(f"{KEY}/key", {"value": "rotated"})
    await rollout(hybrid, "prod", "complete")
    async with stopped(hybrid) as data:
        shutil.rmtree(data)
        shutil.copytree(tmp_path / "copy", data)
    await differences(hybrid.hub, {"plant/prod": {"credential key"}})
