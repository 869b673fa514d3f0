write: {post: /invoices, json: {order: "{value}"}, status: 202}
read: {get: "/invoices/{value}", within: 3m}
list: {get: /invoices, items: "@"}
