molecule: 2
process: import-customers
description: Clean customer records and send them to the CRM. Invalid records become dead letters.
owner: sales@example.com
trigger: {type: manual}
options: {track: {customer: id}}
steps:
  - id: customers
    type: foreach
    steps:
      - id: clean
        type: map
        to: {id: id, name: $trim(company), email: $lowercase(email)}
      - id: check
        type: validate
        rules: [{name: the email address contains @, that: '$contains(email, "@")'}]
        on_error: dead_letter
      - {id: send, type: http.request, connection: crm, method: PUT, path: "/accounts/${id}", timeout: 10s}
