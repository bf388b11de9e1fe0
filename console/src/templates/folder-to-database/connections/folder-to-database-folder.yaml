connection: folder-to-database-folder
connector: file
description: The folder in which the CSV files arrive.
