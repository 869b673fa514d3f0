{{- define "blackstart.container" -}}
image: {{ required "name Blackstart's image: --set image=REGISTRY/blackstart:TAG" .Values.image | quote }}
workingDir: /state
resources: {{ toJson .Values.resources }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
volumeMounts:
  - {name: state, mountPath: /state}
  - {name: settings, mountPath: /etc/blackstart}
  - {name: scratch, mountPath: /tmp}
{{- end }}
{{- $monitor := include "blackstart.monitor" . }}
{{- $settings := list .Values.watch .Values.rules .Values.notify .Values.files }}
{{- $tokens := dict }}
{{- if $monitor }}
{{- $tokens = include "blackstart.tokens" . | fromJson }}
{{- /* A pod reads the tokens at its start, so all must restart when they change. */}}
{{- $settings = append $settings $tokens }}
---
apiVersion: v1
kind: Secret
metadata: {name: {{ .Release.Name }}-places}
data: {{ toJson $tokens }}
{{- end }}
{{- range $zone := toStrings .Values.zones }}
{{- $isMonitor := eq $zone $monitor }}
{{- $labels := dict "app.kubernetes.io/name" "blackstart-canaries" "app.kubernetes.io/instance" $.Release.Name "zone" $zone }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $.Release.Name }}-{{ lower $zone }}
spec:
  serviceName: {{ $.Release.Name | quote }}
  podManagementPolicy: Parallel  # or an upgrade would wait for a pod that its settings keep from starting
  selector: {matchLabels: {{ toJson $labels }}}
  template:
    metadata:
      labels: {{ toJson $labels }}
      annotations:
        checksum/settings: {{ $settings | toJson | sha256sum | quote }}
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      nodeSelector: {topology.kubernetes.io/zone: {{ quote $zone }}}
      serviceAccountName: {{ quote $.Values.serviceAccountName }}
      automountServiceAccountToken: false
      imagePullSecrets: {{ toJson $.Values.imagePullSecrets }}
      securityContext:
        {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: canaries
          {{- include "blackstart.container" $ | nindent 10 }}
          terminationMessagePolicy: FallbackToLogsOnError  # the end of its log names a mistake in the values
          command: [python, -m, blackstart, canaries, --keep-table, --metrics=9464, --listen=0.0.0.0]
          args:
            {{- range list "watch" "rules" "notify" }}{{ if get $.Values . }}
            - --{{ . }}=/etc/blackstart/{{ . }}.yaml
            {{- end }}{{ end }}
            {{- if $.Values.acceptCost }}
            - --yes
            {{- end }}
            {{- if $.Values.allowWrites }}
            - --allow-writes
            {{- end }}
            {{- if $monitor }}
            - --place={{ $zone }}
            {{- end }}
            {{- if hasKey $tokens $zone }}
            - --monitor=http://{{ $.Release.Name }}-monitor:9472
            {{- end }}
          env:
            - {name: HOME, value: /state}
            - {name: PYTHONUNBUFFERED, value: "1"}
            - {name: ZONE, value: {{ quote $zone }}}
            {{- range $place, $_ := $tokens }}
            {{- if $isMonitor }}
            - name: {{ include "blackstart.tokenVariable" $place }}
              valueFrom: {secretKeyRef: {name: {{ $.Release.Name }}-places, key: {{ quote $place }}}}
            {{- else if eq $place $zone }}
            - name: BLACKSTART_PLACE_TOKEN
              valueFrom: {secretKeyRef: {name: {{ $.Release.Name }}-places, key: {{ quote $place }}}}
            {{- end }}
            {{- end }}
          envFrom:
            {{- range $.Values.secrets }}
            - secretRef: {name: {{ quote . }}}
            {{- end }}
          ports: [{name: metrics, containerPort: 9464}]
          startupProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, periodSeconds: 3, failureThreshold: 100}
          livenessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5}
        - name: dashboard
          {{- include "blackstart.container" $ | nindent 10 }}
          # Its URL has a token, which must not reach the pod's log.
          command: [sh, -c, "exec python -m blackstart dashboard >/tmp/dashboard 2>&1"]
          env: [{name: HOME, value: /state}, {name: PYTHONUNBUFFERED, value: "1"}]
      volumes:
        {{- /* The monitor's watch file has the same path as a prober's, by which it finds the stored history. */}}
        - {name: settings, configMap: {name: "{{ $.Release.Name }}{{ if $isMonitor }}-monitor{{ end }}"}}
        - {name: scratch, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ $.Values.storage.size | quote }}}}
        {{- with $.Values.storage.class }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
