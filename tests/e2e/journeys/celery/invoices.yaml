write: {post: /invoices, json: {order: "{value}"}, status: 202}
read: {get: "/invoices/{value}", within: 90s}
list: {get: /invoices, items: "@"}
