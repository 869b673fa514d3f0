machine: acme.processes
system: acme.store
nodes:
  one: {role: store, az: a, address: 127.0.0.11, settings: {directory: "${STORE}"}}
  two: {role: store, az: b, address: 127.0.0.12, settings: {directory: "${STORE}"}}
  three: {role: store, az: b, address: 127.0.0.13, settings: {directory: "${STORE}"}}
load: {client: acme.store}
