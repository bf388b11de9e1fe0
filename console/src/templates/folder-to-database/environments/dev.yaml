environment: dev
connections:
  folder-to-database-folder:
    root: /replace-me.invalid
  folder-to-database-db:
    url: postgresql://user@replace-me.invalid/database
