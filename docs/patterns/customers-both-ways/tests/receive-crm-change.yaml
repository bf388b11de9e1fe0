process: receive-crm-change
cases:
  - name: a customer with a number is queued under that number
    input: {event: e1, id: "77", number: "5"}
    expect: {effects: [{step: tell, key: "5", sent: {number: "5", crm: "77"}}]}
  - name: a customer created in the CRM gets a number
    input: {event: e2, id: "78"}
    expect: {effects: [{step: tell, key: C78, sent: {number: C78, crm: "78"}}]}
