molecule: 2
process: email-attachments
owner: you@example.com
description: Save the attachments of each new email in a folder.
trigger:
  type: mail
  connection: email-attachments-inbox
options:
  track:
    sender: from.address
steps:
  - id: each-attachment
    type: split
    path: attachments
  - id: name-file
    type: set
    set:
      file: $execution.id & "/" & name
  - id: get-content
    type: data.decode
    from: content
    as: base64
  - id: save-file
    type: file.write
    connection: email-attachments-folder
    path: ${$properties.file}
    format: bytes
