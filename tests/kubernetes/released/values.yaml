# Every value of the chart's first release. manifests.yaml is what that release made of them.
image: registry.example.org/blackstart:1
imagePullSecrets: [{name: registry}]
zones: [eu-west-1a, 2]
watch:
  endpoints: [{name: orders, url: "http://dynamodb.shop:8000"}]
  sources: [{name: api, prometheus: "http://prometheus.${ZONE}:9090"}]
rules: {disable: [cfa-availability]}
notify: {receivers: [{name: on-call, webhook: "http://pager.ops/${HOOK_TOKEN}?zone=${ZONE}"}]}
files: {own.py: "import blackstart\n"}
allowWrites: true
secrets: [canary-keys]
serviceAccountName: canaries
acceptCost: true
storage: {size: 1Gi, class: fast}
resources: {requests: {cpu: 100m}}
