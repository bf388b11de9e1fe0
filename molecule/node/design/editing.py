"""Handle the requests that a worker answers from the request's own files and data."""

from molecule.access import policy
from molecule.model.design_tasks import Task
from molecule.model.operations import design
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, CatchUp, View, handles_action
from molecule.node.queries.deployed_files import DeployedFiles


class EditingActions:
    """Adds the environment's deployed files to a request, and passes it to a worker."""

    def __init__(self, tasks: WorkerTasks, deployed: DeployedFiles) -> None:
        self._tasks, self._deployed = tasks, deployed

    @handles_action(design.LINT, catch_up=CatchUp.SKIP)
    @handles_action(design.EVALUATE, catch_up=CatchUp.SKIP)
    @handles_action(design.PREVIEW_FILE, catch_up=CatchUp.SKIP)
    @handles_action(design.LIST_IMPORTED, catch_up=CatchUp.SKIP)
    @handles_action(design.IMPORT_CONNECTOR, catch_up=CatchUp.SKIP)
    @handles_action(design.RUN_DRAFT, catch_up=CatchUp.SKIP)
    @handles_action(design.TEST_DRAFT, catch_up=CatchUp.SKIP)
    async def _run(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed = None
        if environment := call.arguments["environment"]:
            policy.require_somewhere(call.actor, design.DESIGN, environment)
            deployed = await self._deployed.under(call.actor, environment, call.files)
        task = Task(call.operation.name)
        return await self._tasks.run(task, call.arguments["options"], call.files, deployed)
