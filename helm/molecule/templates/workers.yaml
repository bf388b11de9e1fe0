{{- $name := include "molecule.name" . }}
{{- $scaling := .Values.workers.autoscaling }}
{{- $scaled := ne $scaling.by "none" }}
{{- $healthPort := include "molecule.healthPort" . }}
{{- if or $scaled (gt (int .Values.workers.replicas) 0) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-workers
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  {{- if not $scaled }}
  replicas: {{ .Values.workers.replicas }}
  {{- end }}
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "molecule.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
  template:
    metadata:
      labels: {{- include "molecule.pod.labels" (dict "root" . "component" "worker" "labels" .Values.workers.podLabels) | nindent 8 }}
      annotations:
        molecule/settings: {{ printf "%s%s" (include "molecule.settings" (dict "root" . "of" .Values.workers)) (include "molecule.settings.worker" .) | sha256sum }}
        {{- with .Values.workers.annotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      shareProcessNamespace: true
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 30 }}
      {{- include "molecule.pod.node" (dict "root" . "pod" .Values.workers.pod) | nindent 6 }}
      {{- if not .Values.workers.pod.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range $key := list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - maxSkew: 1
          topologyKey: {{ $key }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "molecule.selector" $ | nindent 14 }}
              app.kubernetes.io/component: worker
        {{- end }}
      {{- end }}
      initContainers:
        {{- include "molecule.init" (dict "root" . "file" "worker" "env" "molecule.env.worker" "pod" .Values.workers.pod) | nindent 8 }}
      containers:
        # No preStop hook, because a worker node drains on SIGTERM.
        - name: node
          image: {{ include "molecule.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: {{ include "molecule.serve" (dict "root" . "file" "worker") }}
          {{- if $healthPort }}
          startupProbe:
            httpGet: {path: /startupz, port: health, scheme: HTTP}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /livez, port: health, scheme: HTTP}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: health, scheme: HTTP}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          {{- end }}
          {{- if or $healthPort (include "molecule.listener.ports" .) }}
          ports:
            {{- with $healthPort }}
            - {name: health, containerPort: {{ . }}}
            {{- end }}
            {{- with include "molecule.listener.ports" . }}{{ trim . | nindent 12 }}{{ end }}
          {{- end }}
          env:
            {{- include "molecule.env.worker" . | nindent 12 }}
            {{- with $healthPort }}
            # Not in worker.yaml, which pods of the previous version also read during an upgrade.
            - {name: MOLECULE_HEALTH_LISTEN, value: "{{ ternary "[::]" "0.0.0.0" ($.Values.ipv6 | default false) }}:{{ . }}"}
            {{- end }}
            {{- with .Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml .Values.workers.resources | nindent 12 }}
          securityContext: {{- include "molecule.container.security" . | nindent 12 }}
          volumeMounts: {{- include "molecule.mounts" . | nindent 12 }}
        {{- with .Values.workers.pod.containers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "molecule.volumes" . | nindent 8 }}
        {{- include "molecule.volume.adminToken" (dict "root" .) | nindent 8 }}
        {{- with .Values.workers.pod.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        - name: data
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-workers
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  maxUnavailable: 25%
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "molecule.selector" . | nindent 6 }}
      app.kubernetes.io/component: worker
{{- end }}
{{- if eq $scaling.by "cpu" }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}-workers
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $name }}-workers}
  minReplicas: {{ $scaling.min }}
  maxReplicas: {{ $scaling.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ $scaling.cpuPercent }}}
  behavior:
    scaleDown: {stabilizationWindowSeconds: 300}
{{- else if eq $scaling.by "backlog" }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}-workers
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {name: {{ $name }}-workers}
  minReplicaCount: {{ $scaling.min }}
  maxReplicaCount: {{ $scaling.max }}
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ required "workers.autoscaling.prometheus is missing: set it to the Prometheus URL from which KEDA reads the backlog" $scaling.prometheus }}
        query: max(molecule_executions_active{state="PENDING", namespace="{{ .Release.Namespace }}", service="{{ $name }}"})
        threshold: {{ $scaling.pendingPerNode | quote }}
{{- end }}
