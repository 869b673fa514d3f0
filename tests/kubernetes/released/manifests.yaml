---
# Source: blackstart-canaries/templates/settings.yaml
apiVersion: v1
kind: ConfigMap
metadata: {name: "watch"}
data:
  watch.yaml: "endpoints:\n- name: orders\n  url: http://dynamodb.shop:8000\nsources:\n- name: api\n  prometheus: http://prometheus.${ZONE}:9090\nversion: 1"
  rules.yaml: "disable:\n- cfa-availability\nversion: 1"
  notify.yaml: "receivers:\n- name: on-call\n  webhook: http://pager.ops/${HOOK_TOKEN}?zone=${ZONE}\nversion: 1"
  "own.py": "import blackstart\n"
---
# Source: blackstart-canaries/templates/settings.yaml
apiVersion: v1
kind: Service
metadata:
  name: "watch"
  labels: {app.kubernetes.io/name: blackstart-canaries}
spec:
  clusterIP: None
  selector: {app.kubernetes.io/name: blackstart-canaries, app.kubernetes.io/instance: "watch"}
  ports: [{name: metrics, port: 9464}]

---
# Source: blackstart-canaries/templates/probers.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: watch-eu-west-1a
spec:
  serviceName: "watch"
  podManagementPolicy: Parallel  # or an upgrade would wait for a pod that its settings keep from starting
  selector: {matchLabels: {"app.kubernetes.io/instance":"watch","app.kubernetes.io/name":"blackstart-canaries","zone":"eu-west-1a"}}
  template:
    metadata:
      labels: {"app.kubernetes.io/instance":"watch","app.kubernetes.io/name":"blackstart-canaries","zone":"eu-west-1a"}
      annotations:
        checksum/settings: "ce2963bbb9ca63930d6e2182e6e4096131b897032b92329f45f58aa9fefb36a9"
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      nodeSelector: {topology.kubernetes.io/zone: "eu-west-1a"}
      serviceAccountName: "canaries"
      automountServiceAccountToken: false
      imagePullSecrets: [{"name":"registry"}]
      securityContext:
        {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: canaries
          image: "registry.example.org/blackstart:1"
          workingDir: /state
          resources: {"requests":{"cpu":"100m","memory":"128Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: settings, mountPath: /etc/blackstart}
            - {name: scratch, mountPath: /tmp}
          command: [python, -m, blackstart, canaries, --keep-table, --metrics=9464, --listen=0.0.0.0]
          args:
            - --watch=/etc/blackstart/watch.yaml
            - --rules=/etc/blackstart/rules.yaml
            - --notify=/etc/blackstart/notify.yaml
            - --yes
            - --allow-writes
          env: [{name: HOME, value: /state}, {name: PYTHONUNBUFFERED, value: "1"}, {name: ZONE, value: "eu-west-1a"}]
          envFrom:
            - secretRef: {name: "canary-keys"}
          ports: [{name: metrics, containerPort: 9464}]
          startupProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, periodSeconds: 3, failureThreshold: 100}
          livenessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5}
        - name: dashboard
          image: "registry.example.org/blackstart:1"
          workingDir: /state
          resources: {"requests":{"cpu":"100m","memory":"128Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: settings, mountPath: /etc/blackstart}
            - {name: scratch, mountPath: /tmp}
          # Its URL has a token, which must not reach the pod's log.
          command: [sh, -c, "exec python -m blackstart dashboard >/tmp/dashboard 2>&1"]
          env: [{name: HOME, value: /state}, {name: PYTHONUNBUFFERED, value: "1"}]
      volumes:
        - {name: settings, configMap: {name: "watch"}}
        - {name: scratch, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "1Gi"}}
        storageClassName: "fast"
---
# Source: blackstart-canaries/templates/probers.yaml
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: watch-2
spec:
  serviceName: "watch"
  podManagementPolicy: Parallel  # or an upgrade would wait for a pod that its settings keep from starting
  selector: {matchLabels: {"app.kubernetes.io/instance":"watch","app.kubernetes.io/name":"blackstart-canaries","zone":"2"}}
  template:
    metadata:
      labels: {"app.kubernetes.io/instance":"watch","app.kubernetes.io/name":"blackstart-canaries","zone":"2"}
      annotations:
        checksum/settings: "ce2963bbb9ca63930d6e2182e6e4096131b897032b92329f45f58aa9fefb36a9"
        prometheus.io/scrape: "true"
        prometheus.io/port: "9464"
    spec:
      nodeSelector: {topology.kubernetes.io/zone: "2"}
      serviceAccountName: "canaries"
      automountServiceAccountToken: false
      imagePullSecrets: [{"name":"registry"}]
      securityContext:
        {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: canaries
          image: "registry.example.org/blackstart:1"
          workingDir: /state
          resources: {"requests":{"cpu":"100m","memory":"128Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: settings, mountPath: /etc/blackstart}
            - {name: scratch, mountPath: /tmp}
          command: [python, -m, blackstart, canaries, --keep-table, --metrics=9464, --listen=0.0.0.0]
          args:
            - --watch=/etc/blackstart/watch.yaml
            - --rules=/etc/blackstart/rules.yaml
            - --notify=/etc/blackstart/notify.yaml
            - --yes
            - --allow-writes
          env: [{name: HOME, value: /state}, {name: PYTHONUNBUFFERED, value: "1"}, {name: ZONE, value: "2"}]
          envFrom:
            - secretRef: {name: "canary-keys"}
          ports: [{name: metrics, containerPort: 9464}]
          startupProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, periodSeconds: 3, failureThreshold: 100}
          livenessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /metrics, port: metrics}, timeoutSeconds: 5}
        - name: dashboard
          image: "registry.example.org/blackstart:1"
          workingDir: /state
          resources: {"requests":{"cpu":"100m","memory":"128Mi"}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: settings, mountPath: /etc/blackstart}
            - {name: scratch, mountPath: /tmp}
          # Its URL has a token, which must not reach the pod's log.
          command: [sh, -c, "exec python -m blackstart dashboard >/tmp/dashboard 2>&1"]
          env: [{name: HOME, value: /state}, {name: PYTHONUNBUFFERED, value: "1"}]
      volumes:
        - {name: settings, configMap: {name: "watch"}}
        - {name: scratch, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "1Gi"}}
        storageClassName: "fast"
