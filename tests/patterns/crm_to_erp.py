"""CRM to ERP: accounts and business partners are synchronized while a busy node fails."""

import asyncio
import tempfile
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import httpx2

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster
from tests.connectors.odata_servers import mock_sap
from tests.fakes import salesforce
from tests.patterns import folders

PATTERN: Final = "crm-to-erp"
SERVERS: Final = ()
_PROCESSES: Final = ("send-account", "return-partner")
_SERVICE: Final = "/sap/opu/odata/sap/API_BUSINESS_PARTNER_SRV"
_PARTNERS: Final = f"{_SERVICE}/A_BusinessPartner"
_ACCOUNTS: Final = 40
_CHANGES: Final = 5
_NAME_LENGTH_MAX: Final = 40
_ECHO_WAIT_S: Final = 6
"""Three polling intervals, in which an echo would cause another write."""


@dataclass
class Company:
    """The CRM, and a client with which an employee uses the ERP."""

    crm: salesforce.FakeSalesforce
    erp: httpx2.AsyncClient
    secrets: Path

    def files(self) -> dict[str, str]:
        """Return the files to deploy."""
        (self.secrets / "crm").write_text(salesforce.CLIENT_SECRET)
        (self.secrets / "erp").write_text("secret")
        crm = {
            "base_url": self.crm.url,
            "auth": {"type": "oauth2.client_credentials", "client": salesforce.CLIENT_ID},
            "credential": f"file:{self.secrets / 'crm'}",
        }
        erp = {
            "base_url": str(self.erp.base_url.join(_SERVICE)),
            "version": "v2",
            "auth": {"type": "basic", "user": "user"},
            "credential": f"file:{self.secrets / 'erp'}",
        }
        return folders.files(PATTERN, {"crm": crm, "erp": erp})

    async def partners(self) -> list[dict[str, Any]]:
        """Return the business partners that came from the CRM."""
        query = {"$filter": "startswith(SearchTerm1,'001')", "$top": "1000", "$format": "json"}
        response = await self.erp.get(_PARTNERS, params=query)
        return list(response.raise_for_status().json()["d"]["results"])

    async def block(self, number: str) -> None:
        """Block a business partner in the ERP."""
        fetched = await self.erp.get(f"{_SERVICE}/", headers={"X-CSRF-Token": "Fetch"})
        response = await self.erp.patch(
            f"{_PARTNERS}('{number}')",
            headers={"X-CSRF-Token": fetched.headers["X-CSRF-Token"], "If-Match": "*"},
            json={"BusinessPartnerIsBlocked": True},
        )
        response.raise_for_status()

    async def erp_writes(self) -> Counter[str]:
        """Count Molecule's successful writes by method. The employee uses PATCH."""
        response = await self.erp.get("/_mock/requests", params={"limit": "100000"})
        return Counter(
            each["method"]
            for each in response.raise_for_status().json()["results"]
            if each["method"] in {"POST", "MERGE"} and each["status"] < 300
        )

    async def wait_for(self, names: dict[str, str], blocked: set[str]) -> None:
        """Wait until each account has exactly one partner, and both have the expected values."""
        expected = sorted((id_, name, id_ in blocked) for id_, name in names.items())

        async def synchronized() -> bool | None:
            erp = sorted(
                (
                    each["SearchTerm1"],
                    each["OrganizationBPName1"],
                    bool(each["BusinessPartnerIsBlocked"]),
                    each["BusinessPartner"],
                )
                for each in await self.partners()
            )
            assert len({row[0] for row in erp}) == len(erp), "an account has two partners"
            crm = sorted(
                (each["Id"], each["Name"], each["Blocked__c"], each.get("AccountNumber"))
                for each in self.crm.org.records("Account")
            )
            return (crm == erp and [row[:3] for row in erp] == expected) or None

        await poll_until(synchronized, what="the same records in both systems", within_s=120)


@asynccontextmanager
async def external_systems() -> AsyncIterator[Company]:
    """Start an empty CRM, and an ERP with mock-sap's sample data."""
    with mock_sap() as origin, tempfile.TemporaryDirectory() as secrets:
        erp = httpx2.AsyncClient(
            base_url=origin, auth=("user", "secret"), trust_env=False, timeout=60
        )
        async with salesforce.running() as crm, erp:
            yield Company(crm, erp, Path(secrets))


async def _kill_busiest_node(cluster: Cluster, company: Company) -> tuple[str, int]:
    """Kill a node once the first partners exist. Return it and its number of executions."""

    async def busiest() -> tuple[str, int] | None:
        if not await company.partners():
            return None
        items = (await cluster.read("executions", limit="500"))["items"]
        nodes = Counter(each["node"] for each in items if each["state"] == "ASSIGNED")
        return nodes.most_common(1)[0] if nodes else None

    node, executions = await poll_until(busiest, what="a node with running work", within_s=120)
    await cluster.kill(node)
    return node, executions


async def _wait_until_idle(cluster: Cluster) -> None:
    await asyncio.sleep(_ECHO_WAIT_S)
    for process in _PROCESSES:
        await cluster.quiet(process)


async def run_scenario(cluster: Cluster, company: Company, log: Callable[[str], None]) -> None:
    """Add accounts, kill a busy node, change records in both systems, and count the writes."""
    org, names = company.crm.org, dict[str, str]()

    async def add_accounts() -> None:
        for number in range(_ACCOUNTS):
            name = f"Customer {number}"
            names[org.put("Account", {"Name": name, "Blocked__c": False})] = name
            await asyncio.sleep(0.2)

    _, (node, executions) = await asyncio.gather(
        add_accounts(), _kill_busiest_node(cluster, company)
    )
    log(f"added {_ACCOUNTS} accounts, and killed {node} while it ran {executions} executions")
    await company.wait_for(names, set())
    await _wait_until_idle(cluster)
    assert await company.erp_writes() == {"POST": _ACCOUNTS}, await company.erp_writes()
    # The update is idempotent, so a failover may send it a second time.
    before = org.writes.copy()
    assert set(before.values()) <= {1, 2}, before
    log(f"the ERP received {_ACCOUNTS} creates, and the CRM {before.total()} partner numbers")

    # One account changes in both systems at once.
    renamed, blocked = list(names)[:_CHANGES], list(names)[_CHANGES - 1 : 2 * _CHANGES - 1]
    for id_ in renamed:
        names[id_] += " Ltd"
        org.put("Account", {"Id": id_, "Name": names[id_]})
    for id_ in blocked:
        await company.block(org.tables["Account"][id_]["AccountNumber"])
    log(f"renamed {_CHANGES} accounts in the CRM, and blocked {_CHANGES} partners in the ERP")
    await company.wait_for(names, set(blocked))
    await _wait_until_idle(cluster)

    await company.wait_for(names, set(blocked))
    writes = await company.erp_writes()
    assert writes == {"POST": _ACCOUNTS, "MERGE": _CHANGES}, f"writes to the ERP: {writes}"
    assert org.writes - before == Counter(blocked), f"writes to the CRM: {org.writes - before}"
    states = Counter(
        each["state"] for each in (await cluster.read("executions", limit="500"))["items"]
    )
    assert states.keys() == {"COMPLETED"}, states
    log(f"each system received {_CHANGES} updates and no echo; nothing was lost or doubled")

    org.put("Account", {"Name": "N" * (_NAME_LENGTH_MAX + 1), "Blocked__c": False})

    async def dead_letters() -> list[dict[str, Any]] | None:
        return list((await cluster.read("deadletters"))["items"]) or None

    rejected = await poll_until(dead_letters, what="a dead letter", within_s=60)
    assert len(rejected) == 1, rejected
    assert await company.erp_writes() == writes
    log("the ERP rejected a name that is too long, and that account became a dead letter")
