molecule: 2
process: send-account
description: Creates or renames the ERP's business partner for each changed CRM account.
owner: customers@example.com
trigger: {type: salesforce.watch, connection: crm, object: Account, fields: [Name], every: 2s}
options:
  concurrency: {by: Id}
steps:
  - id: find
    type: odata.query
    connection: erp
    entity_set: A_BusinessPartner
    filter: SearchTerm1 eq ${Id}
    top: 1
    timeout: 10s
    output: {into: partner}
  - {id: differs, type: filter, if: "partner ? partner.OrganizationBPName1 != Name : true"}
  - id: write
    type: route
    paths:
      known:
        if: $boolean(partner)
        steps:
          - id: rename
            type: odata.update
            connection: erp
            entity_set: A_BusinessPartner
            key: ${partner.BusinessPartner}
            body: {OrganizationBPName1: "${Name}"}
            timeout: 10s
            on_error: dead_letter
    default:
      - id: create
        type: odata.create
        connection: erp
        entity_set: A_BusinessPartner
        body: {BusinessPartnerCategory: "2", OrganizationBPName1: "${Name}", SearchTerm1: "${Id}"}
        timeout: 10s
        on_error: dead_letter
        verify:
          steps:
            - {id: check, type: odata.query, connection: erp, entity_set: A_BusinessPartner, filter: "SearchTerm1 eq ${Id}", timeout: 10s}
          done_if: count > 0
          not_done_if: count = 0
