version: 1
receivers:
  - {name: pager, webhook: "http://pager:8080/"}
