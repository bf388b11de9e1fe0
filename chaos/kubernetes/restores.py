"""Operations that remove a release and bring its data back."""

from chaos.kubernetes.namespace import expect, wait_for
from chaos.kubernetes.release import VOTERS, Release


async def reinstall_over_volumes(release: Release) -> str:
    """Uninstall the release, and install it again over the volumes that it left."""
    accepted = await _accepted(release)
    await release.apply(await release.uninstall(keep_volumes=True))
    return await _expect_all_executions(release, accepted)


async def backup_and_restore(release: Release) -> str:
    """Follow the guide: take a backup, lose everything, restore, and release the held work."""
    accepted = await _accepted(release)
    await release.namespace.molecule("cluster", "backup")
    await release.apply({**await release.uninstall(), "restore.backup": "latest"})
    return await _release_restored(release, accepted)


async def restore_after_empty_reinstall(release: Release) -> str:
    """Lose everything, install an empty cluster by mistake, and then restore the real one."""
    namespace, accepted = release.namespace, await _accepted(release)
    await namespace.molecule("cluster", "backup")
    real_backup = (await namespace.view("cluster", "backup", "--last"))["name"]
    values = await release.uninstall()
    await release.apply({**values, "restore.backup": None, "backup.settings.keep": 1})
    await release.deploy_shop()
    for _ in range(2):
        await namespace.molecule("cluster", "backup")

    async def doctor_warns() -> bool:
        doctor = await namespace.molecule("doctor", "--no-targets", check=False)
        return bool(doctor.code) and "another cluster" in doctor.stdout

    await wait_for(doctor_warns, "doctor to report the backups of another cluster")
    await release.uninstall()
    await release.apply({**values, "restore.backup": "latest"}, wait=False)

    async def latest_is_refused() -> bool:
        log = await namespace.kubectl("logs", VOTERS[0], "--container=restore", check=False)
        expect("restoring" not in log.stdout, f"`latest` chose a cluster: {log.stdout}")
        return real_backup in log.stdout

    await wait_for(latest_is_refused, "the restore to list both clusters")
    await release.apply({"restore.backup": real_backup})
    restored = await _release_restored(release, accepted)
    return f"doctor warned, `latest` refused to choose, and {restored}"


async def _release_restored(release: Release, accepted: int) -> str:
    command = ("cluster", "release", "--all", "--assume=verify")
    released = await release.namespace.molecule(*command, "--triggers")
    expect("prod/pay-now stops until" in released.stderr, f"no warning in: {released.stderr}")
    # No caller of the shop retries, so new orders need no verification.
    await release.namespace.molecule(*command, "--verify-for=0s")
    return await _expect_all_executions(release, accepted)


async def _accepted(release: Release) -> int:
    return int((await release.namespace.view("cluster", "status"))["conservation"]["accepted"])


async def _expect_all_executions(release: Release, expected: int) -> str:
    accepted = await _accepted(release)
    expect(accepted == expected, f"the cluster has {accepted} of {expected} executions")
    release.is_serving = True
    return f"all {expected:,} executions came back"
