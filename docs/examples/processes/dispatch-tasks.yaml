molecule: 2
process: dispatch-tasks
description: Start a separate execution for each task, without waiting for it.
owner: people@example.com
trigger: {type: manual}
steps:
  - {id: start, type: dispatch, process: give-task, input: {id: "${number}", text: "${text}"}}
