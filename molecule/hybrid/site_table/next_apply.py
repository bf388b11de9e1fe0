"""Describe what the next `apply` from files does with the edits of the table."""

import asyncio

from molecule.hybrid.feature_interface import HybridContext
from molecule.node.actions.deployments.merging.deployment_merge import is_merged


async def describe(context: HybridContext, environment: str) -> str:
    """Return the outcome for files in the language version of the deployed processes."""
    state = context.state()
    export = f"`molecule export --environment {environment} -f FOLDER` writes them to files"
    for each in state.deployed_in(environment):
        package = await context.sources.package(state.versions[each.process, each.version])
        if await asyncio.to_thread(is_merged, package, context.config.limits):
            return (
                "The next `molecule apply` from files keeps these edits. It stops if the files "
                f"change the same setting, and --overwrite discards the edits. {export}."
            )
    return (
        "The next `molecule apply` from files replaces these edits and reports them as drift, "
        "because no process is written in language version 2. With --on-conflict it keeps them, "
        f"and with --refuse-drift it stops. {export}."
    )
