protocol: http
title: Redmine
application:
  summary: Issues, projects, time entries, users and versions of a Redmine server.
  search_terms: [tracker, tickets, issues, project management, timesheets]
  maturity: real
  tested_with: Redmine 5.0
  setup:
    - As an administrator, enable the REST web service under Administration, Settings, API.
    - Sign in as the user that Molecule should act as, and copy the API access key from My account.
  notes:
    - "Redmine shows a reference as an object, and takes it as an ID: read `project.id`, and write `project_id`."
    - Redmine ignores a value that the user may not set, such as a status that the workflow forbids. A sync notices that. A step warns, for which it reads the record again after an update.
    - The list of projects includes closed projects. Archived projects and their records cannot be read.
    - Listing and writing users needs an administrator's key.
    - Only issues can be listed by their change time. A sync reads the whole list of the other record types at each poll.
    - An issue's `spent_hours`, `total_spent_hours` and `total_estimated_hours` can change without `updated_on`. A sync or a `cursor` list that uses one reads and compares all issues in each run, and `since` is refused.
    - Redmine can answer a wrong key with its public records, so the connection confirms the key with a second request after each read.
    - "To filter issues by a custom field, add its parameter, such as `cf_1`, to `filters` under `overrides`. Redmine ignores it unless the field is set to Used as a filter."
    - "Redmine ignores a filter that does not apply, such as `subproject_id` without a `project_id` that has subprojects, or `spent_time` for a user who may not view time entries. For time entries, `from` and `to` replace `spent_on`."
    - "Most filters by ID take a list, as in `status_id: [1, 5]`. `project_id`, the `issue_id` of time entries and the filters of users take one value. Put only IDs in a list, because Redmine reads an operator such as `o` or `!` in the first item as that of the whole filter."
    - Deleting a project also deletes its subprojects, issues and time entries.
  sources:
    sign-in: https://redmine.org/projects/redmine/wiki/Rest_api/27
    paging: https://redmine.org/projects/redmine/wiki/Rest_api/27
    records and filters: https://packages.debian.org/bookworm/redmine
connection:
  ask:
    address: {title: Address, description: The address of Redmine's home page., example: "https://redmine.example.com"}
  credentials:
    key: {title: API access key, description: The key on the page My account.}
  options:
    auth: {type: api_key, header: X-Redmine-API-Key}
    test: /users/current.json
    # Unless authentication is required, Redmine answers a wrong key with the public records.
    confirm_login: reads
  environment: {base_url: "{address}", credential: "{key}"}
defaults:
  check_id: false
  filters: []
  list_styles: {include: comma}
  by: offset
  total: total_count
  update: {method: PUT, send: changes}
  delete: true
  # The response to an update is empty.
  read_back: true
records:
  issues:
    title: Issues
    list: /issues.json?status_id=*&limit=100&sort=id
    changes: /issues.json?status_id=*&limit=100&sort=id&updated_on=>=${since}
    untracked: [spent_hours, total_spent_hours, total_estimated_hours]
    item: /issues/${id}.json
    items: issues
    wrap: issue
    # `~` means "contains". Without an operator, Redmine would read one from the start of the value.
    find: {fields: [subject], query: {subject: "~${match.subject}"}}
    filters: [project_id, subproject_id, tracker_id, priority_id, author_id, assigned_to_id, fixed_version_id, category_id, parent_id, issue_id,
      subject, description, created_on, updated_on, closed_on, start_date, due_date, done_ratio, is_private, include,
      notes, estimated_hours, spent_time, child_id, member_of_group, assigned_to_role, watcher_id, updated_by, last_updated_by, attachment,
      attachment_description, fixed_version.due_date, fixed_version.status, project.status, relates, duplicates, duplicated, blocks, blocked,
      precedes, follows, copied_to, copied_from]
    # Other filters use only the first value. `project_id` names the one project to look in.
    list_styles: {issue_id: comma, parent_id: comma, child_id: comma, done_ratio: comma,
      status_id: pipe, tracker_id: pipe, priority_id: pipe, author_id: pipe, assigned_to_id: pipe, fixed_version_id: pipe, category_id: pipe,
      subproject_id: pipe, fixed_version.status: pipe, project.status: pipe}
    # An update with `notes` adds a comment each time it is sent.
    effects: {update: once}
    read_as:
      project_id: project.id
      tracker_id: tracker.id
      status_id: status.id
      priority_id: priority.id
      category_id: category.id
      fixed_version_id: fixed_version.id
      assigned_to_id: assigned_to.id
      parent_issue_id: parent.id
    fields:
      id: {type: integer, read_only: true}
      subject: {type: string, required: true}
      description: string
      project: {type: object, read_only: true}
      tracker: {type: object, read_only: true}
      status: {type: object, read_only: true}
      priority: {type: object, read_only: true}
      author: {type: object, read_only: true}
      assigned_to: {type: object, read_only: true}
      parent: {type: object, read_only: true}
      start_date: date
      due_date: date
      done_ratio: integer
      estimated_hours: number
      total_estimated_hours: {type: number, read_only: true}
      spent_hours: {type: number, read_only: true}
      total_spent_hours: {type: number, read_only: true}
      is_private: boolean
      custom_fields: array
      notes: {type: string, write_only: true}
      project_id: {type: any, write_only: true, required: true}
      tracker_id: {type: integer, write_only: true}
      status_id: {type: integer, write_only: true}
      priority_id: {type: integer, write_only: true}
      category_id: {type: integer, write_only: true}
      fixed_version_id: {type: integer, write_only: true}
      parent_issue_id: {type: integer, write_only: true}
      # Redmine ignores null in this field.
      assigned_to_id: {type: any, write_only: true, empty: ""}
      created_on: {type: timestamptz, read_only: true}
      updated_on: {type: timestamptz, read_only: true}
      closed_on: {type: timestamptz, read_only: true}
      # With another type than `any`, a member would give its object a data type.
      project.id: {type: any, read_only: true}
      project.name: {type: any, read_only: true}
      tracker.id: {type: any, read_only: true}
      tracker.name: {type: any, read_only: true}
      status.id: {type: any, read_only: true}
      status.name: {type: any, read_only: true}
      priority.id: {type: any, read_only: true}
      priority.name: {type: any, read_only: true}
      author.id: {type: any, read_only: true}
      author.name: {type: any, read_only: true}
      assigned_to.id: {type: any, read_only: true}
      assigned_to.name: {type: any, read_only: true}
      parent.id: {type: any, read_only: true}
  projects:
    title: Projects
    list: /projects.json?status=1|5&limit=100&sort=identifier
    item: /projects/${id}.json
    items: projects
    wrap: project
    find: {fields: [identifier], path: "/projects/${match.identifier}.json", items: "[project]", by: none, total: false, missing_if: status = 404}
    filters: [id, name, description, parent_id, is_public, created_on, include]
    list_styles: {id: pipe, parent_id: pipe, status: pipe}
    read_as: {parent_id: parent.id}
    fields:
      id: {type: integer, read_only: true}
      identifier: {type: string, required: true}
      name: {type: string, required: true}
      description: string
      is_public: boolean
      parent_id: {type: integer, write_only: true}
      enabled_module_names: {type: array, write_only: true}
      status: {type: integer, read_only: true}
      parent: {type: object, read_only: true}
      created_on: {type: timestamptz, read_only: true}
      updated_on: {type: timestamptz, read_only: true}
      parent.id: {type: any, read_only: true}
      parent.name: {type: any, read_only: true}
  time_entries:
    title: Time entries
    list: /time_entries.json?limit=100&sort=created_on
    item: /time_entries/${id}.json
    items: time_entries
    wrap: time_entry
    find: {fields: [comments], query: {comments: "~${match.comments}"}}
    filters: [project_id, issue_id, user_id, activity_id, spent_on, from, to, comments, hours, author_id, subproject_id, project.status,
      issue.tracker_id, issue.status_id, issue.fixed_version_id, issue.category_id]
    list_styles: {user_id: pipe, author_id: pipe, activity_id: pipe, subproject_id: pipe, project.status: pipe,
      issue.tracker_id: pipe, issue.status_id: pipe, issue.fixed_version_id: pipe, issue.category_id: pipe}
    read_as: {project_id: project.id, issue_id: issue.id, activity_id: activity.id, user_id: user.id}
    fields:
      id: {type: integer, read_only: true}
      hours: {type: number, required: true}
      spent_on: date
      comments: string
      project_id: {type: any, write_only: true}
      issue_id: {type: integer, write_only: true}
      activity_id: {type: integer, write_only: true}
      user_id: {type: integer, write_only: true}
      project: {type: object, read_only: true}
      issue: {type: object, read_only: true}
      user: {type: object, read_only: true}
      activity: {type: object, read_only: true}
      created_on: {type: timestamptz, read_only: true}
      updated_on: {type: timestamptz, read_only: true}
      project.id: {type: any, read_only: true}
      project.name: {type: any, read_only: true}
      issue.id: {type: any, read_only: true}
      user.id: {type: any, read_only: true}
      user.name: {type: any, read_only: true}
      activity.id: {type: any, read_only: true}
      activity.name: {type: any, read_only: true}
  users:
    title: Users
    # An empty status includes locked users.
    list: /users.json?status=&limit=100&sort=login
    item: /users/${id}.json
    items: users
    wrap: user
    find: {fields: [login, mail], query: {name: "${match.login ?? match.mail}"}}
    filters: [name, group_id, twofa]
    fields:
      id: {type: integer, read_only: true}
      login: {type: string, required: true}
      firstname: {type: string, required: true}
      lastname: {type: string, required: true}
      mail: {type: string, required: true}
      admin: boolean
      created_on: {type: timestamptz, read_only: true}
      last_login_on: {type: timestamptz, read_only: true}
  versions:
    title: Versions
    params:
      project: {description: The identifier or ID of the project. Its list includes the versions that other projects share with it., required: true}
    list: /projects/${params.project}/versions.json
    item: /versions/${id}.json
    items: versions
    wrap: version
    by: none
    fields:
      id: {type: integer, read_only: true}
      name: {type: string, required: true}
      description: string
      status: string
      due_date: date
      sharing: string
      project: {type: object, read_only: true}
      updated_on: {type: timestamptz, read_only: true}
      project.id: {type: any, read_only: true}
      project.name: {type: any, read_only: true}
operations:
  search:
    summary: Search the text of issues, wiki pages and other content in all projects.
    effect: pure
    inputs:
      text: {required: true, description: The words to find., schema: {type: string}}
    binding:
      method: GET
      path: /search.json
      query: {q: "${text}", limit: 100}
      items: results
      by: offset
      filters: [scope, all_words, titles_only, open_issues, attachments, issues, news, documents, changesets, wiki_pages, messages, projects]
