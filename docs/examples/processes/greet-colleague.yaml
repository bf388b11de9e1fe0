molecule: 2
process: greet-colleague
description: Create a new employee's account, then send the welcome email.
owner: people@example.com
trigger: {type: manual}
steps:
  - id: ways
    type: branch
    paths:
      account:
        - {id: name, type: map, to: {id: '"account-" & number', text: '"open " & $lowercase(name)'}}
        - {id: open, type: call, process: give-task}
      mail:
        - {id: hello, type: map, to: {id: '"mail-" & number', text: '"welcome, " & name'}}
        - {id: greet, type: call, process: give-task}
