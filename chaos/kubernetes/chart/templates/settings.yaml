{{- if not .Values.zones }}{{ fail "name the zones: --set 'zones={eu-west-1a,eu-west-1b}'" }}{{ end }}
{{- if not .Values.watch.endpoints }}{{ fail "name what to watch, in watch.endpoints" }}{{ end }}
{{- $values := deepCopy .Values }}
{{- if .Values.monitor }}
{{- /* Each place would count the same requests, and page when it cannot. */}}
{{- $_ := set $values "watch" (omit .Values.watch "places" "sources") }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name | quote }}}
data:
  {{- include "blackstart.files" $values | indent 2 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name | quote }}
  labels: {app.kubernetes.io/name: blackstart-canaries}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: blackstart-canaries, app.kubernetes.io/instance: {{ .Release.Name | quote }}}
  ports: [{name: metrics, port: 9464}]
