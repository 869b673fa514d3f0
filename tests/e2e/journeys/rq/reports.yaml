write: {post: /reports, json: {title: "{value}"}, status: 202}
read: {get: "/reports/{value}", within: 30s}
list: {get: /reports, items: "@"}
