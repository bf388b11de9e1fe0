{{- $name := include "molecule.name" . }}
{{- $authority := not (or .Values.authority.existingSecret .Values.authority.certManager) }}
{{- $masterKey := not .Values.masterKey.existingSecret }}
{{- $adminToken := not (or .Values.adminToken.existingSecret .Values.adminToken.sha256) }}
{{- if .Values.authority.certManager }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: {{ $name }}-authority
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}-authority
  labels: {{- include "molecule.labels" . | nindent 4 }}
spec:
  isCA: true
  commonName: Molecule CA of {{ .Values.cluster }}
  secretName: {{ include "molecule.secret.authority" . }}
  duration: 87600h
  usages: [cert sign, crl sign, digital signature]
  # Never rotate the key, so that the certificates of running pods stay valid when the CA is renewed.
  privateKey: {algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Never}
  issuerRef: {kind: Issuer, name: {{ $name }}-authority}
---
{{- end }}
{{- if or $authority $masterKey $adminToken }}
# Hook that creates missing Secrets before the first pod starts. It can create but not read Secrets.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-secrets
  labels: {{- include "molecule.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-secrets
  labels: {{- include "molecule.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-secrets
  labels: {{- include "molecule.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "-10"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-secrets}
subjects: [{kind: ServiceAccount, name: {{ $name }}-secrets, namespace: {{ .Release.Namespace }}}]
---
# The name has a checksum, because a Job's pod template is immutable and `kubectl apply` does not
# delete a hook.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-secrets-{{ include "molecule.release" . | trunc 8 }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install,pre-upgrade
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 6
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "molecule.pod.labels" (dict "root" . "component" "secrets") | nindent 8 }}
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}-secrets
      automountServiceAccountToken: true
      {{- include "molecule.pod.auxiliary" . | nindent 6 }}
      containers:
        - name: secrets
          image: {{ include "molecule.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          workingDir: /tmp
          command:
            - molecule
            - pod
            - secrets
            - --cluster={{ .Values.cluster }}
            - --namespace={{ .Release.Namespace }}
            {{- if $authority }}
            - --authority={{ include "molecule.secret.authority" . }}
            {{- end }}
            {{- if $masterKey }}
            - --master-key={{ include "molecule.secret.masterKey" . }}
            {{- end }}
            {{- if $adminToken }}
            - --admin-token={{ include "molecule.secret.adminToken" . }}
            {{- end }}
          securityContext: {{- include "molecule.container.security" . | nindent 12 }}
          resources:
            requests: {cpu: 50m, memory: 128Mi}
            limits: {memory: 512Mi}
          volumeMounts: [{name: tmp, mountPath: /tmp}]
      volumes: [{name: tmp, emptyDir: {}}]
{{- end }}
