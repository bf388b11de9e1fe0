{{/* Anti-affinity that keeps voters on separate machines. It is merged with the user's affinity. */}}
{{- define "molecule.apart" -}}
podAntiAffinity:
  {{- if eq .Values.voters.antiAffinity "hard" }}
  requiredDuringSchedulingIgnoredDuringExecution:
    - topologyKey: kubernetes.io/hostname
      labelSelector:
        matchLabels:
          {{- include "molecule.selector" . | nindent 10 }}
          app.kubernetes.io/component: voter
  {{- else }}
  preferredDuringSchedulingIgnoredDuringExecution:
    - weight: 100
      podAffinityTerm:
        topologyKey: kubernetes.io/hostname
        labelSelector:
          matchLabels:
            {{- include "molecule.selector" . | nindent 12 }}
            app.kubernetes.io/component: voter
  {{- end }}
{{- end }}

{{- define "molecule.pod.security" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not .Values.openShift -}}
{{- $context = merge $context (dict "runAsUser" 10001 "runAsGroup" 10001 "fsGroup" 10001) -}}
{{- end -}}
{{ include "molecule.override" (list $context .Values.podSecurityContext) }}
{{- end }}

{{- define "molecule.container.security" -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{ include "molecule.override" (list $context .Values.containerSecurityContext) }}
{{- end }}

{{/* The first map of a list with the fields of the second, in which null removes a field. */}}
{{- define "molecule.override" -}}
{{- $result := first . -}}
{{- range $name, $value := last . -}}
{{- if kindIs "invalid" $value }}{{ $_ := unset $result $name }}{{ else }}{{ $_ := set $result $name $value }}{{ end -}}
{{- end -}}
{{ toYaml $result }}
{{- end }}

{{/* Pod spec fields of the Jobs, the updater and the test, which run where the voters may run. */}}
{{- define "molecule.pod.auxiliary" -}}
{{- $spec := pick .Values.voters.pod "nodeSelector" "tolerations" "priorityClassName" -}}
{{- with (.Values.voters.pod.affinity).nodeAffinity }}{{ $_ := set $spec "affinity" (dict "nodeAffinity" .) }}{{ end -}}
{{- with .Values.image.pullSecrets }}{{ $_ := set $spec "imagePullSecrets" . }}{{ end -}}
{{ set $spec "securityContext" (include "molecule.pod.security" . | fromYaml) | toYaml }}
{{- end }}

{{/* Pod spec fields of a node. Arguments: `root`, and the user's fields as `pod`. */}}
{{- define "molecule.pod.node" -}}
{{- $spec := omit .pod "containers" "initContainers" "volumes" -}}
{{- with include "molecule.serviceAccount" .root }}{{ $spec = merge $spec (dict "serviceAccountName" .) }}{{ end -}}
{{- with .root.Values.image.pullSecrets }}{{ $_ := set $spec "imagePullSecrets" . }}{{ end -}}
{{- $security := include "molecule.override" (list (include "molecule.pod.security" .root | fromYaml) .pod.securityContext) -}}
{{ set $spec "securityContext" (fromYaml $security) | toYaml }}
{{- end }}

{{/* The command of a node. Arguments: `root`, and the name of the configuration as `file`. */}}
{{- define "molecule.serve" -}}
{{- if eq (toString .root.Values.zoneFrom) "node" -}}
[sh, -c, "read -r MOLECULE_ZONE < /run/molecule/zone && export MOLECULE_ZONE && exec molecule serve --config=/etc/molecule/{{ .file }}.yaml"]
{{- else -}}
[molecule, serve, --config=/etc/molecule/{{ .file }}.yaml]
{{- end -}}
{{- end }}

{{/* The container ports of MLLP and AS2 listeners. */}}
{{- define "molecule.listener.ports" -}}
{{- range $protocol := list "mllp" "as2" }}
{{- range (index $.Values $protocol | default dict).ports }}
- {name: {{ $protocol }}-{{ . }}, containerPort: {{ . }}}
{{- end }}
{{- end }}
{{- end }}

{{/* Init containers of a node. The first issues its certificates, which the node renews later.
Containers without the data volume start in /tmp, because only the image's own user can enter the
image's working directory. */}}
{{- define "molecule.init" -}}
- name: certificates
  image: {{ include "molecule.image" .root }}
  imagePullPolicy: {{ .root.Values.image.pullPolicy }}
  workingDir: /tmp
  command:
    - molecule
    - pod
    - certificates
    - --config=/etc/molecule/{{ .file }}.yaml
    - --authority=/etc/molecule-authority
    - --days={{ .root.Values.certificates.days }}
    {{- $service := printf "%s.%s" (include "molecule.name" .root) .root.Release.Namespace }}
    - --address={{ $service }}.svc.{{ .root.Values.clusterDomain }}
    - --address={{ $service }}.svc
    - --address={{ $service }}
    - --address={{ include "molecule.name" .root }}
    {{- if .root.Values.voters.domain }}
    - --address=$(POD_NAME).{{ include "molecule.name" .root }}-members.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
    {{- end }}
    {{- range compact (uniq (concat (list .root.Values.ingress.host (.root.Values.httpRoute).host) (.root.Values.certificates.extraNames | default list))) }}
    - --address={{ . }}
    {{- end }}
  env: {{- include .env .root | nindent 4 }}
  securityContext: {{- include "molecule.container.security" .root | nindent 4 }}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  volumeMounts:
    - {name: settings, mountPath: /etc/molecule, readOnly: true}
    - {name: authority, mountPath: /etc/molecule-authority, readOnly: true}
    - {name: ca, mountPath: /etc/molecule-secrets/ca, readOnly: true}
    - {name: run, mountPath: /run/molecule}
    - {name: tmp, mountPath: /tmp}
{{- if eq (toString .root.Values.zoneFrom) "node" }}
- name: zone
  image: {{ include "molecule.image" .root }}
  imagePullPolicy: {{ .root.Values.image.pullPolicy }}
  workingDir: /tmp
  command: [molecule, pod, zone, --machine=$(MACHINE), --out=/run/molecule/zone]
  env: [{name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
  securityContext: {{- include "molecule.container.security" .root | nindent 4 }}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  volumeMounts:
    - {name: zone-login, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
    - {name: run, mountPath: /run/molecule}
    - {name: tmp, mountPath: /tmp}
{{- end }}
{{- with .pod.initContainers }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "molecule.env" -}}
- {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
- {name: XDG_RUNTIME_DIR, value: /run/molecule}
{{- if eq (toString .Values.zoneFrom) "podLabel" }}
- {name: MOLECULE_ZONE, valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}}
{{- end }}
{{- end }}

{{/* A worker node uses its pod name as its node id. */}}
{{- define "molecule.env.worker" -}}
{{ include "molecule.env" . }}
- {name: MOLECULE_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
{{- end }}

{{- define "molecule.mounts" -}}
- {name: settings, mountPath: /etc/molecule, readOnly: true}
- {name: ca, mountPath: /etc/molecule-secrets/ca, readOnly: true}
- {name: master-key, mountPath: /etc/molecule-secrets/master-key, readOnly: true}
- {name: admin-token, mountPath: /etc/molecule-secrets/admin-token, readOnly: true}
- {name: run, mountPath: /run/molecule}
- {name: tmp, mountPath: /tmp}
- {name: data, mountPath: /var/lib/molecule}
{{- if (.Values.vault).address }}
- {name: vault-login, mountPath: /etc/molecule-secrets/vault, readOnly: true}
{{- end }}
{{- with .Values.volumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The digest of the admin token. Arguments: `root`, and `withToken` for the token itself, which a
node hides from its processes because it is stored beside the digest. */}}
{{- define "molecule.volume.adminToken" -}}
{{- $secret := include "molecule.secret.adminToken" .root -}}
- name: admin-token
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: {{ $secret }}, items: [{key: token.sha256, path: token.sha256}]}
      {{- if .withToken }}
      - secret: {name: {{ $secret }}, items: [{key: token, path: token}], optional: true}
      {{- end }}
{{- end }}

{{/* Not empty if commands in a voter's pod use the admin token. */}}
{{- define "molecule.adminToken.onVoters" -}}
{{- if and (ne (toString .Values.adminToken.onVoters) "false") (not .Values.adminToken.sha256) }}true{{ end -}}
{{- end }}

{{- define "molecule.volumes" -}}
- name: settings
  configMap: {name: {{ include "molecule.name" . }}-nodes}
- name: authority
  secret: {secretName: {{ include "molecule.secret.authority" . }}, defaultMode: 0440}
{{- /* The trusted CA bundle. Running pods see updates to the Secret. */}}
- name: ca
  secret:
    secretName: {{ include "molecule.secret.authority" . }}
    defaultMode: 0440
    items: [{key: tls.crt, path: ca.pem}]
- name: master-key
  secret: {secretName: {{ include "molecule.secret.masterKey" . }}, defaultMode: 0440}
- name: run
  emptyDir: {medium: Memory, sizeLimit: 16Mi}
- name: tmp
  emptyDir: {}
{{- if (.Values.vault).address }}
- name: vault-login
  projected:
    defaultMode: 0440
    sources:
      {{- if .Values.vault.kubernetesRole }}
      - serviceAccountToken: {path: jwt, audience: {{ .Values.vault.audience | default "vault" | quote }}}
      {{- else }}
      {{- $key := ternary "token" "secret-id" (empty .Values.vault.roleId) }}
      - secret: {name: {{ quote .Values.vault.existingSecret }}, items: [{key: {{ $key }}, path: {{ $key }}}]}
      {{- end }}
      {{- with .Values.vault.caConfigMap }}
      - configMap: {name: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}
{{- if eq (toString .Values.zoneFrom) "node" }}
- name: zone-login
  projected:
    defaultMode: 0440
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}
{{- with .Values.volumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The environment of a voter. */}}
{{- define "molecule.environment.voter" -}}
{{- $name := include "molecule.name" . -}}
env:
  {{- include "molecule.env" . | nindent 2 }}
  - {name: MOLECULE_CONTEXT, value: /etc/molecule/context.json}
  - {name: MOLECULE_CLUSTER_EXISTS, valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: formed, optional: true}}}
  {{- with include "molecule.restore" . }}
  - {name: MOLECULE_RESTORE_REQUESTED, value: {{ quote . }}}
  {{- end }}
  {{- if ne (toString .Values.voters.autoAdmit) "false" }}
  - {name: MOLECULE_AUTO_ADMIT, value: "{{ $name }}-[0-4]{{ with ((.Values.standby).remote).name }},{{ . }}-[0-4]{{ end }}"}
  {{- end }}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.envFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "molecule.mounts.voter" -}}
{{ include "molecule.mounts" . }}
{{- if (.Values.backup).existingSecret }}
- {name: backup-credential, mountPath: /etc/molecule-secrets/backup, readOnly: true}
{{- end }}
{{- if (.Values.backup).existingClaim }}
- {name: backup-folder, mountPath: {{ quote .Values.backup.to }}}
{{- end }}
{{- end }}
