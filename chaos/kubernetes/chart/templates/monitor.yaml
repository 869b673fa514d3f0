{{- $monitor := include "blackstart.monitor" . }}
{{- if $monitor }}
{{- $zones := toStrings .Values.zones }}
{{- $places := deepCopy (.Values.watch.places | default dict) }}
{{- if not (has $monitor $zones) }}
{{- fail (printf "monitor is '%s', but must be one of the zones: %s" $monitor (join ", " $zones)) }}
{{- end }}
{{- if lt (len $zones) 2 }}
{{- fail "a monitor needs another zone that reports to it: add one to zones, or leave out monitor" }}
{{- end }}
{{- if omit $places "agree" "endpoints" }}
{{- fail "watch.places may have only 'agree' and 'endpoints': the chart writes the rest" }}
{{- end }}
{{- if contains "${ZONE" (toJson .Values.watch.sources) }}
{{- fail "only the monitor reads watch.sources, for all zones: take ${ZONE} out of them" }}
{{- end }}

{{- $expected := list }}
{{- range without $zones $monitor }}
{{- $expected = append $expected (dict "name" . "token" (printf "${%s}" (include "blackstart.tokenVariable" .))) }}
{{- end }}
{{- $places = merge $places (dict "expected" $expected "listen" "0.0.0.0:9472") }}
{{- $values := deepCopy .Values }}
{{- $_ := set $values.watch "places" $places }}
{{- $_ := set $values.watch "name" (.Values.watch.name | default .Release.Name) }}
apiVersion: v1
kind: ConfigMap
metadata: {name: {{ .Release.Name }}-monitor}
data:
  {{- include "blackstart.files" $values | indent 2 }}
---
apiVersion: v1
kind: Service
metadata: {name: {{ .Release.Name }}-monitor}
spec:
  # Places page after 30 s without their monitor, so they must not wait for its readiness probe.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: blackstart-canaries, app.kubernetes.io/instance: {{ .Release.Name | quote }}, zone: {{ quote $monitor }}}
  ports: [{name: reports, port: 9472}]
{{- end }}
