kubernetes:
  context: ${CONTEXT}
  namespace: ${NAMESPACE}
  image: ${IMAGE}
nodes:
  web: {workload: deployment/web}
load: {urls: ["http://web/"], timeout: 2s}
