molecule: 2
process: return-partner
description: Copies the number and the block of each changed business partner to its CRM account.
owner: customers@example.com
trigger:
  type: odata.watch
  connection: erp
  entity_set: A_BusinessPartner
  filter: startswith(SearchTerm1,'001')  # Salesforce account IDs start with 001
  every: 2s
options:
  concurrency: {by: '$exists(BusinessPartner) ? BusinessPartner : "deleted"'}
steps:
  - {id: linked, type: filter, if: $exists(SearchTerm1)}  # a deleted partner has no search term
  - id: wanted
    type: map
    to: {Id: SearchTerm1, AccountNumber: BusinessPartner, Blocked__c: BusinessPartnerIsBlocked = true}
  - id: find
    type: salesforce.query
    connection: crm
    query: SELECT AccountNumber, Blocked__c FROM Account WHERE Id = :account
    parameters: {account: Id}
    timeout: 10s
    output: {into: account}
  - id: differs
    type: filter
    if: "account ? account.AccountNumber != AccountNumber or account.Blocked__c != Blocked__c : false"
  - id: update
    type: salesforce.update
    connection: crm
    object: Account
    values: {Id: Id, AccountNumber: AccountNumber, Blocked__c: Blocked__c}
    timeout: 10s
    on_error: dead_letter
