{{- if not .Values.zones }}{{ fail "name the zones: --set 'zones={eu-west-1a,eu-west-1b}'" }}{{ end }}
{{- if not .Values.watch.endpoints }}{{ fail "name what to watch, in watch.endpoints" }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name | quote }}}
data:
  {{- range list "watch" "rules" "notify" }}
  {{ . }}.yaml: {{ merge (dict "version" 1) (get $.Values .) | toYaml | quote }}
  {{- end }}
  {{- range $name, $text := .Values.files }}
  {{ quote $name }}: {{ quote $text }}
  {{- end }}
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
