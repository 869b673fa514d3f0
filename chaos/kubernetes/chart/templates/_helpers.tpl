{{/* The entries of a ConfigMap with the files of some values. */}}
{{- define "blackstart.files" }}
{{- range list "watch" "rules" "notify" }}
{{ . }}.yaml: {{ merge (dict "version" 1) (get $ .) | toYaml | quote }}
{{- end }}
{{- range $name, $text := .files }}
{{ quote $name }}: {{ quote $text }}
{{- end }}
{{- end }}

{{/* The monitor's zone as text, also if it is a number. Empty if there is no monitor. */}}
{{- define "blackstart.monitor" }}{{ .Values.monitor | default "" }}{{ end }}

{{/* The variable in which the monitor has the token of a zone. */}}
{{- define "blackstart.tokenVariable" }}PLACE_TOKEN_{{ regexReplaceAll "[^A-Z0-9]" (upper .) "_" }}{{ end }}

{{/* As JSON, the token in base64 of each zone that reports. An upgrade keeps those that are installed. */}}
{{- define "blackstart.tokens" }}
{{- $installed := (lookup "v1" "Secret" .Release.Namespace (printf "%s-places" .Release.Name)).data | default dict }}
{{- $tokens := dict }}
{{- range without (toStrings .Values.zones) (include "blackstart.monitor" .) }}
{{- $_ := set $tokens . (get $installed . | default (randAlphaNum 32 | b64enc)) }}
{{- end }}
{{- toJson $tokens }}
{{- end }}
