"""Transit and KV against a real Vault server."""

import asyncio
import itertools

import pytest
import pytest_asyncio

from molecule.model.errors import CredentialUnavailable, VaultUnavailable
from molecule.model.naming.credential_references import is_reference
from molecule.model.settings.vault_settings import VaultSettings
from molecule.vault import master_keys
from molecule.vault.kv_secrets import KvSecrets
from molecule.vault.vault_client import VaultClient
from molecule.worker.security.credential_store import Credentials
from tests.adapters.vault.server import ROOT_TOKEN, running_vault
from tests.ports import free_ports

pytestmark = [pytest.mark.server, pytest.mark.asyncio(loop_scope="module")]

REFERENCE = "vault:crm#token"


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def vault(tmp_path_factory):
    async with running_vault(tmp_path_factory.mktemp("vault")) as server:
        yield server


def client(vault):
    return VaultClient(VaultSettings(**vault.settings))


async def test_a_wrapped_master_key_is_unwrapped_once_and_outlives_a_seal(vault, tmp_path):
    settings = VaultSettings(**vault.settings)
    for name in ("used", "unused"):
        (tmp_path / name).write_text(client(vault).wrap(b"k" * 32))
    used, unused = f"file:{tmp_path}/used", f"file:{tmp_path}/unused"
    assert master_keys.read(used, settings)[0].secret == b"k" * 32
    with pytest.raises(CredentialUnavailable, match="`vault` settings"):
        master_keys.read(used)
    vault.seal()
    try:
        assert master_keys.read(used, settings)[0].secret == b"k" * 32
        with pytest.raises(VaultUnavailable, match="sealed"):
            master_keys.read(unused, settings)
    finally:
        vault.unseal()


async def test_a_secret_is_redacted_and_confined_to_its_environment(vault):
    vault.put_secret("prod/crm", token="secret-of-prod")
    credentials = Credentials(remote=KvSecrets(client(vault)))
    await credentials.load("prod", [REFERENCE])
    assert credentials.value("prod", "crm", REFERENCE) == "secret-of-prod"
    assert "secret-of-prod" not in credentials.redactor.text("sent secret-of-prod")
    with pytest.raises(CredentialUnavailable, match="nothing at secret/data/molecule/dev/crm"):
        await credentials.load("dev", [REFERENCE])
    with pytest.raises(CredentialUnavailable, match="no field other"):
        await credentials.load("prod", ["vault:crm#other"])
    for path in ("../prod/crm", "/prod/crm", "a/../../prod/crm", "%2e%2e/prod/crm", "crm?x=1"):
        assert not is_reference(f"vault:{path}#token")
        with pytest.raises(CredentialUnavailable, match="not a valid reference"):
            await credentials.load("dev", [f"vault:{path}#token"])


async def test_the_cache_follows_changes_and_deletions_but_outlives_a_seal(vault):
    secrets = KvSecrets(client(vault), now_s=itertools.count(step=1000).__next__)

    async def refresh():
        secrets.version("qa", REFERENCE)
        await asyncio.gather(*secrets._refreshing)

    vault.put_secret("qa/crm", token="first")
    await secrets.load("qa", REFERENCE)
    vault.put_secret("qa/crm", token="second")
    await refresh()
    assert secrets.value("qa", REFERENCE) == "second"
    vault.seal()
    try:
        await refresh()
        assert secrets.value("qa", REFERENCE) == "second"
    finally:
        vault.unseal()
    vault.call("secret/data/molecule/qa/crm", method="DELETE")
    await refresh()
    with pytest.raises(CredentialUnavailable, match="nothing at"):
        await secrets.load("qa", REFERENCE)


async def test_a_revoked_login_is_repeated(vault):
    approle = client(vault)
    wrapped = approle.wrap(b"secret")
    vault.call("sys/leases/revoke-prefix/auth/approle", {"sync": True})
    assert approle.unwrap(wrapped) == b"secret"


async def test_a_token_file_is_reread_and_failures_name_their_cause(vault, tmp_path):
    token = tmp_path / "token"
    token.write_text("hvs.wrong-token\n")
    with_token = VaultClient(VaultSettings(address=vault.address, token_file=str(token)))
    with pytest.raises(CredentialUnavailable, match="permission denied") as refused:
        with_token.wrap(b"secret")
    assert not refused.value.retryable
    assert "wrong-token" not in refused.value.message
    token.write_text(ROOT_TOKEN)
    assert with_token.wrap(b"secret").startswith("vault:v1:")
    closed = f"http://127.0.0.1:{free_ports(1)[0]}"
    with pytest.raises(VaultUnavailable, match="unreachable"):
        VaultClient(VaultSettings(address=closed, token_file=str(token))).wrap(b"secret")
