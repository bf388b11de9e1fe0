molecule: 2
process: give-task
description: Create a task at the service desk.
owner: people@example.com
trigger: {type: called, input: {type: object, required: [id, text]}}
steps:
  - {id: give, type: http.request, connection: desk, method: PUT, path: "/tasks/${id}", timeout: 10s}
