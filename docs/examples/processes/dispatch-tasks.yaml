molecule: 2
process: dispatch-tasks
description: Start a separate execution for each new colleague, without waiting for it.
owner: people@example.com
trigger: {type: manual}
steps:
  - {id: start, type: dispatch, process: greet-colleague, input: {number: "${number}", name: "${name}"}}
