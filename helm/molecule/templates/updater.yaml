{{- $name := include "molecule.name" . }}
{{- /* The value may be missing after `helm upgrade --reuse-values`. */}}
{{- if ne (toString .Values.voters.updater) "false" }}
# The updater adds the key `formed` once a voter is ready. From then on, no pod founds or restores a
# cluster. The chart sets no keys, so that upgrades and rollbacks keep that one.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-state
  labels: {{- include "molecule.labels" . | nindent 4 }}
---
# Replaces outdated voter pods. It can read and delete only the voters' pods.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-updater
  labels: {{- include "molecule.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-updater
  labels: {{- include "molecule.labels" . | nindent 4 }}
{{- $pods := list }}
{{- range $ordinal := until (int .Values.voters.replicas) }}
{{- $pods = append $pods (printf "%s-%d" $name $ordinal) }}
{{- end }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [{{ $name }}-state], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-updater
  labels: {{- include "molecule.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-updater}
subjects: [{kind: ServiceAccount, name: {{ $name }}-updater, namespace: {{ .Release.Namespace }}}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-updater
  labels: {{- include "molecule.labels" . | nindent 4 }}
data:
  update_voters.py: | {{- .Files.Get "scripts/update_voters.py" | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-updater
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  replicas: 1
  # Each voter may need this long to drain and to replay its journal.
  progressDeadlineSeconds: {{ mul .Values.voters.replicas (add .Values.drainSeconds 1845) }}
  selector:
    matchLabels:
      {{- include "molecule.selector" . | nindent 6 }}
      app.kubernetes.io/component: updater
  template:
    metadata:
      labels: {{- include "molecule.pod.labels" (dict "root" . "component" "updater") | nindent 8 }}
    spec:
      serviceAccountName: {{ $name }}-updater
      automountServiceAccountToken: true
      enableServiceLinks: false
      {{- include "molecule.pod.auxiliary" . | nindent 6 }}
      containers:
        - name: updater
          image: {{ include "molecule.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          workingDir: /tmp
          command:
            - python
            - /etc/molecule-updater/update_voters.py
            - --namespace={{ .Release.Namespace }}
            - --statefulset={{ $name }}
            - --release={{ include "molecule.release" . }}
            - --ready-file=/tmp/complete
          # Ready while all voters are updated, so that `helm upgrade --wait` waits for them.
          readinessProbe:
            exec: {command: [test, -e, /tmp/complete]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1
          securityContext: {{- include "molecule.container.security" . | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 128Mi}
          volumeMounts:
            - {name: script, mountPath: /etc/molecule-updater, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: script, configMap: {name: {{ $name }}-updater}}
        - {name: tmp, emptyDir: {}}
{{- end }}
