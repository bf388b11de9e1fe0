process: enrich-catalogue
cases:
  - name: totals sales by group
    input: {articles: [{article: A1, group: tea}, {article: A2, group: tea}, {article: B7, group: cups}]}
    answers: {sales: {status: 200, body: {sold: 5}}}
    expect:
      documents: [{group: tea, sold: 10}, {group: cups, sold: 5}]
