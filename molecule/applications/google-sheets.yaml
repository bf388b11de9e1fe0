protocol: http
title: Google Sheets
application:
  summary: Read the rows of a Google spreadsheet, append rows, and write ranges.
  search_terms: [google workspace, spreadsheet, gsheets, rows, table]
  maturity: mock
  setup:
    - In a Google Cloud project, enable the Google Sheets API.
    - Create a service account, and download a JSON key for it.
    - Share the spreadsheet with the service account's email address, as an editor if Molecule should write.
  notes:
    - A connection reaches one spreadsheet, so each environment can have its own.
    - A row has no ID, and its number changes when someone sorts the sheet or inserts a row. No step therefore updates or deletes a row, and a sheet cannot be a side of a sync.
    - Values are stored as they are, and a decimal as a number. A string such as `=A1` or `007` stays text, and never becomes a formula, a number or a date.
    - Sheets stores a number as a double. A number with more than 15 digits before the point is therefore written as text, and a longer fraction is rounded.
    - Reads output numbers without their format, and dates and times as the sheet shows them.
    - "`read_rows` reads the sheet in one request, and fails with `expression_timeout` above about 30,000 cells. Read a larger sheet with `read_range`."
    - "`append_rows` does not read the header, so give the values in the order of the columns. The table must start in cell A1."
    - If the response to `append_rows` is lost, the step is in doubt and is not sent again. Give it a `verify` that looks for the rows.
    - Google allows a service account 60 reads and 60 writes a minute, for all its spreadsheets together. Use `combine` to append many rows in one request.
    - "`read_rows` and `append_rows` put the sheet's name in apostrophes and do not escape it, as Google's guide and Google's own code do."
  sources:
    sign-in: https://pypi.org/project/google-auth/
    requests and values: https://pypi.org/project/google-api-python-client/2.204.1/
    rate limits: https://developers.google.com/workspace/sheets/api/limits
    sheet names (the guide in Korean): https://developers.google.cn/sheets/api?hl=ko
    sheet names in Google's code: https://github.com/gemini-cli-extensions/workspace/blob/2511ebe452ca1afb35d4d34ab5367277696478c4/workspace-server/src/services/SheetsService.ts
connection:
  ask:
    spreadsheet: {title: Spreadsheet ID, description: The part of the spreadsheet's address after /d/., pattern: '[A-Za-z0-9_-]+'}
    account: {title: Service account, description: The email address of the service account., example: molecule@example.iam.gserviceaccount.com, pattern: '[^@ ]+@[^@ ]+'}
  credentials:
    key: {title: JSON key, description: The content of the service account's key file.}
  options:
    auth: {type: oauth2.jwt_bearer, client: "{account}", scope: "https://www.googleapis.com/auth/spreadsheets"}
    test: /values/A1
  rate: {limit: 60, per: 1m}
  environment:
    base_url: "https://sheets.googleapis.com/v4/spreadsheets/{spreadsheet}"
    token_url: https://oauth2.googleapis.com/token
    credential: "{key}"
defaults:
  decimals: number
operations:
  read_rows:
    summary: Output each row of a sheet as a map, with the names in the first row. Blank rows are skipped, and a column without a name is called column_N.
    effect: pure
    inputs:
      sheet: {required: true, description: Name of the sheet., schema: {type: string}}
    binding:
      path: /values/${"'" & $string(sheet) & "'"}
      query: {valueRenderOption: UNFORMATTED_VALUE, dateTimeRenderOption: FORMATTED_STRING}
      by: none
      filters: []
      # The API omits trailing empty cells, and `values` itself if the sheet is empty.
      items: |-
        (
          $assert($exists(range), "the response is no range of a sheet");
          $header := values[0];
          $width := $max($append([0], $map(values, function($row) { $count($row) })));
          $names := [$map([1..$width], function($number) {
            ($name := $header[$number - 1]; $exists($name) and $name != "" ? $string($name) : "column_" & $number)
          })];
          $assert($count($distinct($names)) = $width, "two columns have the same name in the first row; rename one");
          [$map(values, function($row, $index) {
            $index > 0 and $count($row[$ != ""]) > 0 ? $merge($map($names, function($name, $column) {
              ($cell := $row[$column]; {$name: $exists($cell) and $cell != "" ? $cell : null})
            }))
          })]
        )
  read_range:
    summary: Read a range. The result's `values` is a list of rows without trailing empty cells, and is missing if the range is empty.
    effect: pure
    inputs:
      range: {required: true, description: "Range in A1 notation, such as `Stock!A2:C20`.", schema: {type: string}}
    binding:
      path: /values/${range}
      query: {valueRenderOption: UNFORMATTED_VALUE, dateTimeRenderOption: FORMATTED_STRING}
  append_rows:
    summary: Insert rows after the table that starts in cell A1.
    effect: once
    inputs:
      sheet: {required: true, description: Name of the sheet., schema: {type: string}}
      rows: {required: true, description: List of rows. Each is a list of values in the order of the columns., schema: {type: array, items: {type: array}}}
    binding:
      method: POST
      path: /values/${"'" & $string(sheet) & "'!A1"}:append
      query: {valueInputOption: RAW, insertDataOption: INSERT_ROWS}
      # A cell holds a double, which would change the last digits of a long ID.
      body:
        values: >-
          ${$contains($string(rows), /[\[,]-?\d{16}/) ? $reduce(rows, function($done, $row) { $append($done, [[$map($row, function($cell) {
          $type($cell) = "number" and $abs($cell) >= 1e15 ? $string($cell) : $cell })]]) }, []) : rows}
      result: updates
  write_range:
    summary: Overwrite the cells of a range, whatever they hold. A null empties its cell, and cells without a value stay as they are.
    effect: idempotent
    inputs:
      range: {required: true, description: "Range in A1 notation, such as `Report!A2:C4`.", schema: {type: string}}
      rows: {required: true, description: List of rows. Each is a list of values., schema: {type: array, items: {type: array}}}
    binding:
      method: PUT
      path: /values/${range}
      query: {valueInputOption: RAW}
      # The API skips a null, which would leave the cell's old value.
      body:
        values: >-
          ${($assert($type(rows) = "array" and $not(false in $map(rows, function($row) { $type($row) = "array" })), "rows must be a list of lists");
          $reduce(rows, function($done, $row) { $append($done, [[$map($row, function($cell) {
          $cell = null ? "" : $type($cell) = "number" and $abs($cell) >= 1e15 ? $string($cell) : $cell })]]) }, []))}
