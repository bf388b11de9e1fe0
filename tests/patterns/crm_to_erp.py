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
from tests.patterns import folders, sync_runs

PATTERN: Final = "crm-to-erp"
SERVERS: Final = ()
_PROCESS: Final = "sync-accounts"
_SERVICE: Final = "/sap/opu/odata/sap/API_BUSINESS_PARTNER_SRV"
_PARTNERS: Final = f"{_SERVICE}/A_BusinessPartner"
_ACCOUNTS: Final = 40
_CHANGES: Final = 5
_NAME_LENGTH_MAX: Final = 40
_ECHO_WAIT_S: Final = 11
"""Two polling intervals, in which an echo would cause another write."""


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
        """Return the business partners that are not mock-sap's sample data."""
        query = {
            "$filter": "startswith(OrganizationBPName1,'Customer')",
            "$top": "1000",
            "$format": "json",
        }
        response = await self.erp.get(_PARTNERS, params=query)
        return list(response.raise_for_status().json()["d"]["results"])

    async def edit(self, method: str, number: str, **properties: Any) -> None:
        """Create, change or delete a business partner as an employee."""
        fetched = await self.erp.get(f"{_SERVICE}/", headers={"X-CSRF-Token": "Fetch"})
        response = await self.erp.request(
            method,
            f"{_PARTNERS}('{number}')" if number else _PARTNERS,
            headers={"X-CSRF-Token": fetched.headers["X-CSRF-Token"], "If-Match": "*"},
            json=properties,
        )
        response.raise_for_status()

    async def wait_for(self, names: dict[str, str], blocked: set[str]) -> None:
        """Wait until exactly these accounts have one partner each, with the expected values."""

        async def synchronized() -> bool | None:
            accounts = self.crm.org.tables["Account"]
            partners = {
                one["BusinessPartner"]: (
                    one["OrganizationBPName1"],
                    one["BusinessPartnerIsBlocked"],
                )
                for one in await self.partners()
            }
            assert len(partners) <= len(names), "an account has two partners"
            for id_, name in names.items():
                account, expected = accounts[id_], (name, id_ in blocked)
                if partners.get(account["AccountNumber"]) != expected:
                    return None
                if (
                    not account["IsDeleted"]
                    and (account["Name"], account["Blocked__c"]) != expected
                ):
                    return None
            return True

        await poll_until(synchronized, what="the same records in both systems", within_s=120)

    def add_account(self, name: str, number: str | None = None) -> str:
        """Create an account as an employee, and return its ID."""
        return str(
            self.crm.org.put(
                "Account", {"Name": name, "AccountNumber": number, "Blocked__c": False}
            )
        )


@asynccontextmanager
async def external_systems() -> AsyncIterator[Company]:
    """Start a CRM and an ERP that already have one customer in common."""
    with mock_sap() as origin, tempfile.TemporaryDirectory() as secrets:
        erp = httpx2.AsyncClient(
            base_url=origin, auth=("user", "secret"), trust_env=False, timeout=60
        )
        async with salesforce.running() as crm, erp:
            company = Company(crm, erp, Path(secrets))
            await company.edit("POST", "", OrganizationBPName1="Customer of old")
            (partner,) = await company.partners()
            company.add_account("Customer of old", partner["BusinessPartner"])
            yield company


async def run_scenario(cluster: Cluster, company: Company, log: Callable[[str], None]) -> None:
    """Add accounts, kill a node during a write, and change and delete records in both systems."""
    crm, org = company.crm, company.crm.org
    accounts = org.tables["Account"]
    (existing,) = accounts
    crm.may_respond.clear()
    ids = [company.add_account(f"Customer {number:02}") for number in range(_ACCOUNTS)]
    names = {id_: account["Name"] for id_, account in accounts.items()}
    node = await sync_runs.kill_running_node(cluster, _PROCESS, crm.has_written)
    crm.may_respond.set()
    log(f"added {_ACCOUNTS} accounts, and killed {node} while it returned their partner numbers")
    await company.wait_for(names, set())
    assert org.writes == Counter(ids), f"writes to the CRM: {org.writes}"
    log("each account has one partner, and the existing customer has kept its number")

    # One account changes in both systems at once.
    renamed, blocked = ids[:_CHANGES], ids[_CHANGES - 1 : 2 * _CHANGES - 1]
    for id_ in renamed:
        names[id_] += " Ltd"
        org.put("Account", {"Id": id_, "Name": names[id_]})
    for id_ in blocked:
        await company.edit("PATCH", accounts[id_]["AccountNumber"], BusinessPartnerIsBlocked=True)
    names[existing] = "Customer with a new name"
    await company.edit(
        "PATCH", accounts[existing]["AccountNumber"], OrganizationBPName1=names[existing]
    )
    org.put("Account", {"Id": ids[-1], "IsDeleted": True})
    await company.edit("DELETE", accounts[ids[-2]]["AccountNumber"])
    del names[ids[-2]]
    rejected = company.add_account("N" * (_NAME_LENGTH_MAX + 1))
    log(f"renamed and deleted records in both systems, and blocked {_CHANGES} partners")
    await company.wait_for(names, {*blocked, ids[-1]})
    log("both systems have every edit, and the deleted account's partner is blocked")

    reason = await sync_runs.refusal(cluster, _PROCESS, "accounts")
    assert "OrganizationBPName1" in reason, reason
    names[rejected] = "Customer with a short name"
    org.put("Account", {"Id": rejected, "Name": names[rejected]})
    await company.wait_for(names, {*blocked, ids[-1]})
    log("the ERP refused a name that was too long, and received the corrected one")

    await company.edit("POST", "", OrganizationBPName1="Customer without a number")
    unnumbered = company.add_account("Customer without a number")
    reason = await sync_runs.refusal(cluster, _PROCESS, "accounts", state="ambiguous")
    assert "OrganizationBPName1" in reason, reason
    assert not accounts[unnumbered]["AccountNumber"], "the account has got a second partner"
    log("an account without a number has a namesake in the ERP, and waits for a person")

    partners = await company.partners()
    await asyncio.sleep(_ECHO_WAIT_S)
    assert await company.partners() == partners, "a partner's ETag changed without an edit"
    assert org.writes == Counter([*ids, *blocked, existing, rejected]), org.writes
    log("neither system received an echo; nothing was lost or doubled")
