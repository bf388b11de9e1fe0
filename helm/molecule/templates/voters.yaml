{{- $name := include "molecule.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
  annotations:
    molecule/release: {{ include "molecule.release" . | quote }}
    {{- with include "molecule.restore" . }}
    molecule/restore: {{ quote . }}
    {{- end }}
spec:
  replicas: {{ .Values.voters.replicas }}
  serviceName: {{ $name }}-members
  # No founder becomes ready until all have started.
  podManagementPolicy: Parallel
  # The updater replaces the pods, because a rolling update would not wait for a voter that is down.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels:
      {{- include "molecule.selector" . | nindent 6 }}
      app.kubernetes.io/component: voter
  template:
    metadata:
      labels: {{- include "molecule.pod.labels" (dict "root" . "component" "voter" "labels" .Values.voters.podLabels) | nindent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: node
        # The checksum excludes the peer list, so that adding voters does not restart running ones.
        molecule/settings: {{ printf "%s%s" (include "molecule.settings" (dict "root" . "of" .Values.voters)) (include "molecule.settings.voter" .) | sha256sum }}
        {{- if (.Values.hub).enabled }}
        molecule/hub: {{ include "molecule.settings.hub" (dict "root" . "host" "") | sha256sum }}
        {{- end }}
        {{- with .Values.voters.annotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Lets the pause container reap the orphaned children of killed workers.
      shareProcessNamespace: true
      # The hook moves the executions away, and SIGTERM then waits as long for callers.
      terminationGracePeriodSeconds: {{ add (mul 2 .Values.drainSeconds) 35 }}
      {{- include "molecule.pod.node" (dict "root" . "pod" (omit .Values.voters.pod "affinity")) | nindent 6 }}
      {{- $affinity := merge (dict) (.Values.voters.pod.affinity | default dict) (include "molecule.apart" . | fromYaml) }}
      affinity: {{- toYaml $affinity | nindent 8 }}
      {{- if not .Values.voters.pod.topologySpreadConstraints }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "molecule.selector" . | nindent 14 }}
              app.kubernetes.io/component: voter
      {{- end }}
      initContainers:
        {{- include "molecule.init" (dict "root" . "file" "$(POD_NAME)" "env" "molecule.env" "pod" .Values.voters.pod) | nindent 8 }}
        {{- if include "molecule.restore" . }}
        - name: restore
          image: {{ include "molecule.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command:
            - molecule
            - pod
            - restore
            - {{ quote .Values.restore.backup }}
            - --config=/etc/molecule/$(POD_NAME).yaml
            - --on={{ $name }}-0
            {{- with .Values.restore.until }}
            - {{ printf "--until=%s" . | quote }}
            {{- end }}
            {{- if .Values.restore.allowMissingLedger }}
            - --allow-missing-ledger
            {{- end }}
          # Shows the reason for a failed restore in the pod's status.
          terminationMessagePolicy: FallbackToLogsOnError
          {{- include "molecule.environment.voter" . | nindent 10 }}
          resources: {{- toYaml .Values.voters.resources | nindent 12 }}
          securityContext: {{- include "molecule.container.security" . | nindent 12 }}
          volumeMounts: {{- include "molecule.mounts.voter" . | nindent 12 }}
        {{- end }}
      containers:
        - name: node
          image: {{ include "molecule.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: {{ include "molecule.serve" (dict "root" . "file" "$(POD_NAME)") }}
          {{- include "molecule.environment.voter" . | nindent 10 }}
          ports:
            - {name: https, containerPort: 7443}
            - {name: rpc, containerPort: 7400}
            {{- if (.Values.hub).enabled }}
            - {name: link, containerPort: 7444}
            {{- end }}
            {{- with include "molecule.listener.ports" . }}{{ trim . | nindent 12 }}{{ end }}
          # Replaying a large journal can take a long time.
          startupProbe:
            httpGet: {path: /startupz, port: https, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 3
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: https, scheme: HTTPS}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
          lifecycle:
            preStop:
              exec:
                # A shell expands $POD_NAME, because Kubernetes does not expand variables in hooks.
                # The pause lets proxies and load balancers learn that the pod is leaving.
                command: [sh, -c, "sleep 2; exec molecule pod drain --config=/etc/molecule/$POD_NAME.yaml --within={{ add .Values.drainSeconds 5 }}s"]
          resources: {{- toYaml .Values.voters.resources | nindent 12 }}
          securityContext: {{- include "molecule.container.security" . | nindent 12 }}
          volumeMounts:
            {{- include "molecule.mounts.voter" . | nindent 12 }}
            {{- if .Values.certificates.gatewaySecret }}
            - {name: gateway, mountPath: /etc/molecule-secrets/gateway, readOnly: true}
            {{- end }}
            {{- if .Values.certificates.clientCaConfigMap }}
            - {name: client-ca, mountPath: /etc/molecule-secrets/client-ca, readOnly: true}
            {{- end }}
            {{- if (.Values.oidc).existingSecret }}
            - {name: oidc, mountPath: /etc/molecule-secrets/oidc, readOnly: true}
            {{- end }}
            {{- if (.Values.oidc).caConfigMap }}
            - {name: oidc-ca, mountPath: /etc/molecule-secrets/oidc-ca, readOnly: true}
            {{- end }}
            {{- if .Values.authority.onVoters }}
            - {name: authority, mountPath: /etc/molecule-secrets/authority, readOnly: true}
            {{- end }}
        {{- with .Values.voters.pod.containers }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      volumes:
        {{- include "molecule.volumes" . | nindent 8 }}
        {{- include "molecule.volume.adminToken" (dict "root" . "withToken" (include "molecule.adminToken.onVoters" .)) | nindent 8 }}
        {{- with .Values.voters.pod.volumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- with (.Values.backup).existingSecret }}
        - name: backup-credential
          secret:
            secretName: {{ quote . }}
            defaultMode: 0440
            items: [{key: credential, path: credential}]
        {{- end }}
        {{- with (.Values.backup).existingClaim }}
        - name: backup-folder
          persistentVolumeClaim: {claimName: {{ quote . }}}
        {{- end }}
        {{- with .Values.certificates.gatewaySecret }}
        - name: gateway
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
        {{- with .Values.certificates.clientCaConfigMap }}
        - name: client-ca
          configMap: {name: {{ . }}}
        {{- end }}
        {{- with (.Values.oidc).existingSecret }}
        - name: oidc
          secret:
            secretName: {{ . }}
            defaultMode: 0440
            items: [{key: client-secret, path: client-secret}]
        {{- end }}
        {{- with (.Values.oidc).caConfigMap }}
        - name: oidc-ca
          configMap: {name: {{ . }}}
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
        labels: {{- include "molecule.selector" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.voters.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.voters.storage.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "molecule.selector" . | nindent 6 }}
      app.kubernetes.io/component: voter
