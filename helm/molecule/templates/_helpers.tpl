{{- define "molecule.name" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 40 | trimSuffix "-" -}}
{{- else if contains "molecule" .Release.Name -}}
{{- .Release.Name | trunc 40 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-molecule" (.Release.Name | trunc 31 | trimSuffix "-") -}}
{{- end -}}
{{- end }}

{{- define "molecule.labels" -}}
{{ include "molecule.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- with .Values.commonLabels }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* Labels of a pod. Arguments: `root`, `component`, and optionally the user's `labels`. */}}
{{- define "molecule.pod.labels" -}}
{{ include "molecule.selector" .root }}
app.kubernetes.io/component: {{ .component }}
{{- with merge (dict) (.labels | default dict) (.root.Values.commonLabels | default dict) }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "molecule.selector" -}}
app.kubernetes.io/name: molecule
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* Identifies the chart version and values, so that an updater acts only on its own release. */}}
{{- define "molecule.release" -}}
{{ list .Chart.Version .Chart.AppVersion .Values | toJson | sha256sum | trunc 16 }}
{{- end }}

{{- define "molecule.image" -}}
{{- if .Values.image.digest -}}
{{ .Values.image.repository }}@{{ .Values.image.digest }}
{{- else -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}
{{- end }}

{{/* Secret names: the configured Secret, or the one generated on first install. */}}
{{- define "molecule.secret.authority" -}}
{{ .Values.authority.existingSecret | default (printf "%s-authority" (include "molecule.name" .)) }}
{{- end }}
{{- define "molecule.secret.masterKey" -}}
{{ .Values.masterKey.existingSecret | default (printf "%s-master-key" (include "molecule.name" .)) }}
{{- end }}
{{- define "molecule.secret.adminToken" -}}
{{- if .Values.adminToken.sha256 -}}
{{ include "molecule.name" . }}-admin-digest
{{- else -}}
{{ .Values.adminToken.existingSecret | default (printf "%s-admin-token" (include "molecule.name" .)) }}
{{- end -}}
{{- end }}

{{/* DNS name of a voter. Arguments: `root` and `ordinal`. */}}
{{- define "molecule.voter.host" -}}
{{- $name := include "molecule.name" .root -}}
{{ $name }}-{{ .ordinal }}.{{ $name }}-members.{{ .root.Release.Namespace }}.svc.{{ .root.Values.clusterDomain }}
{{- end }}

{{/* Name at which other nodes reach a voter. Arguments: `root` and `ordinal`. */}}
{{- define "molecule.voter.advertised" -}}
{{- if .root.Values.voters.domain -}}
{{ include "molecule.name" .root }}-{{ .ordinal }}.{{ .root.Values.voters.domain }}
{{- else -}}
{{ include "molecule.voter.host" . }}
{{- end -}}
{{- end }}

{{/* The voters of the other location, as items of `peers`. */}}
{{- define "molecule.remote.peers" -}}
{{- $remote := (.Values.standby).remote | default dict }}
{{- if $remote.name }}
{{- range $ordinal := until (int ($remote.replicas | default 3)) }}
- {id: {{ $remote.name }}-{{ $ordinal }}, rpc: "{{ $remote.name }}-{{ $ordinal }}.{{ $remote.domain }}:7400"}
{{- end }}
{{- end }}
{{- end }}

{{/* Identifies the requested restore. Empty if there is none. */}}
{{- define "molecule.restore" -}}
{{- with (.Values.restore).backup }}{{ . }}{{ with $.Values.restore.until }} until {{ . }}{{ end }}{{ end -}}
{{- end }}

{{/* Name of the nodes' service account. Empty for the namespace's default. */}}
{{- define "molecule.serviceAccount" -}}
{{- if (.Values.serviceAccount).name -}}
{{ .Values.serviceAccount.name }}
{{- else if or (.Values.serviceAccount).create (eq (toString .Values.zoneFrom) "node") -}}
{{ include "molecule.name" . }}
{{- end -}}
{{- end }}

{{/* Not empty if the resources of the Prometheus Operator are left out. */}}
{{- define "molecule.monitoring.skipped" -}}
{{- if and .Values.monitoring.onlyWithOperator (not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1")) }}true{{ end -}}
{{- end }}

{{/* Fails if a node would not know a setting. Arguments: the `known` paths, the `settings`, their
`path` in the node's configuration, and their `origin` in the values. */}}
{{- define "molecule.settings.check" -}}
{{- $names := list }}
{{- range .known }}
{{- if hasPrefix $.path . }}{{ $names = append $names (trimPrefix $.path . | splitList "." | first) }}{{ end }}
{{- end }}
{{- if and $names (kindIs "map" .settings) }}
{{- range $name, $value := .settings }}
{{- if not (has $name $names) }}
{{- $similar := list }}
{{- range uniq $names }}{{ if hasPrefix (trunc 2 $name) . }}{{ $similar = append $similar . }}{{ end }}{{ end }}
{{- fail (printf "\n\n%s%s is not a setting, so no node would start. Correct or remove it. Valid names include: %s.\n" $.origin $name ($similar | default (uniq $names) | join ", ")) }}
{{- end }}
{{- include "molecule.settings.check" (dict "known" $.known "settings" $value "path" (printf "%s%s." $.path $name) "origin" (printf "%s%s." $.origin $name)) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Converts a Kubernetes quantity to bytes. Returns 0 if it is missing or has an unsupported form. */}}
{{- define "molecule.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 -}}
{{- if kindIs "string" . -}}
{{- $unit := regexFind "[A-Za-z]*$" . -}}
{{- $number := trimSuffix $unit . -}}
{{- if and (hasKey $units $unit) (regexMatch "^[0-9]+([.][0-9]+)?$" $number) -}}
{{- mulf (float64 $number) (get $units $unit) | int64 -}}
{{- else -}}
0
{{- end -}}
{{- else -}}
{{- int64 . -}}
{{- end -}}
{{- end }}

{{/* Kubernetes kills the whole container when it exceeds its memory limit, so a worker must hit its
own limit first. The minimum is 256 MiB, because an idle worker already uses 100 MiB. */}}
{{- define "molecule.limits" -}}
{{- $most := get (.of.resources | default dict) "limits" | default dict -}}
{{- $bytes := include "molecule.bytes" (get $most "memory") | int64 -}}
stop_drain_ms_max: {{ mul .root.Values.drainSeconds 1000 }}
{{- if $bytes }}
worker_memory_bytes_max: {{ min 4294967296 (max 268435456 (div $bytes (mul 2 (max 1 .of.workers)))) }}
{{- if not .of.workers }}
all_workers_memory_bytes_max: {{ max 536870912 (div (mul $bytes 3) 4) }}
{{- end }}
own_worker_memory_bytes_max: {{ min 2147483648 (max 268435456 (div $bytes 4)) }}
{{- end }}
{{- end }}

{{/* Settings shared by all nodes of a role. Arguments: `root`, and the role's values as `of`. */}}
{{- define "molecule.settings" -}}
cluster: {{ .root.Values.cluster }}
data: /var/lib/molecule
tls: {ca: /etc/molecule-secrets/ca/ca.pem, certificate: /run/molecule/node.pem, key: /run/molecule/node.key}
master_key: "file:/etc/molecule-secrets/master-key/master.key"
admin_token_file: /etc/molecule-secrets/admin-token/token.sha256
{{- $settings := deepCopy .root.Values.settings }}
{{- $limits := merge (dict) ($settings.limits | default dict) (include "molecule.limits" . | fromYaml) }}
{{- $_ := set $settings "limits" $limits }}
{{- with .root.Values.location }}
{{- $_ := set $settings "location" . }}
{{- end }}
{{- if (.root.Values.vault).address }}
{{- $_ := set $settings "vault" (merge (include "molecule.settings.vault" .root.Values.vault | fromYaml) (.root.Values.vault.settings | default dict)) }}
{{- end }}
{{- with include "molecule.settings.network" (.root.Values.probes | default dict) | fromYaml }}
{{- $_ := set $settings "network" . }}
{{- end }}
{{- $site := .root.Values.site | default dict }}
{{- with mergeOverwrite (deepCopy ($site.settings | default dict)) (include "molecule.settings.site" $site | fromYaml) }}
{{- $_ := set $settings "site" . }}
{{- end }}
{{ toYaml $settings }}
{{- end }}

{{/* The `vault` settings. Argument: the `vault` values. */}}
{{- define "molecule.settings.vault" -}}
address: {{ quote .address }}
{{- if .kubernetesRole }}
kubernetes_role: {{ quote .kubernetesRole }}
jwt_file: /etc/molecule-secrets/vault/jwt
{{- else if .roleId }}
role_id: {{ quote .roleId }}
secret_id_file: /etc/molecule-secrets/vault/secret-id
{{- else }}
token_file: /etc/molecule-secrets/vault/token
{{- end }}
{{- if .caConfigMap }}
ca: /etc/molecule-secrets/vault/ca.crt
{{- end }}
{{- end }}

{{/* Settings that apply only to voters. */}}
{{- define "molecule.settings.voter" -}}
{{- $any := ternary "[::]" "0.0.0.0" (.Values.ipv6 | default false) -}}
rpc_listen: "{{ $any }}:7400"
http_listen: "{{ $any }}:7443"
{{- if .Values.certificates.gatewaySecret }}
http_tls: {ca: /etc/molecule-secrets/ca/ca.pem, certificate: /etc/molecule-secrets/gateway/tls.crt, key: /etc/molecule-secrets/gateway/tls.key}
{{- else }}
http_tls: {ca: /etc/molecule-secrets/ca/ca.pem, certificate: /run/molecule/gateway.pem, key: /run/molecule/gateway.key}
{{- end }}
{{- if .Values.authority.onVoters }}
ca_key: /etc/molecule-secrets/authority/tls.key
{{- end }}
{{- if .Values.certificates.clientCaConfigMap }}
client_ca: /etc/molecule-secrets/client-ca/ca.crt
{{- end }}
{{- if (.Values.oidc).issuer }}
oidc: {{ merge (include "molecule.settings.oidc" . | fromYaml) (.Values.oidc.settings | default dict) | toJson }}
{{- end }}
{{- if (.Values.backup).to }}
backup: {{ merge (include "molecule.settings.backup" .Values.backup | fromYaml) (.Values.backup.settings | default dict) | toJson }}
{{- end }}
slots: {{ .Values.voters.slots }}
workers: {{ .Values.voters.workers }}
labels: {{ toJson .Values.voters.labels }}
{{- end }}

{{/* The `backup` settings. Argument: the `backup` values. */}}
{{- define "molecule.settings.backup" -}}
to: {{ quote .to }}
{{- if .existingSecret }}
credential: "file:/etc/molecule-secrets/backup/credential"
{{- end }}
{{- end }}

{{- define "molecule.settings.oidc" -}}
issuer: {{ .Values.oidc.issuer | quote }}
client_id: {{ required "oidc.clientId is missing: set it to Molecule's client ID at the provider" .Values.oidc.clientId | quote }}
{{- if .Values.oidc.existingSecret }}
client_secret: "file:/etc/molecule-secrets/oidc/client-secret"
{{- end }}
{{- with .Values.oidc.adminGroup }}
admin_group: {{ quote . }}
{{- end }}
{{- if .Values.oidc.publicUrl }}
public_url: {{ .Values.oidc.publicUrl | quote }}
{{- else if include "molecule.publicHost" . }}
public_url: "https://{{ include "molecule.publicHost" . }}"
{{- end }}
{{- if .Values.oidc.caConfigMap }}
ca: /etc/molecule-secrets/oidc-ca/ca.crt
{{- end }}
{{- end }}

{{- define "molecule.settings.worker" -}}
role: worker
slots: {{ .Values.workers.slots }}
workers: {{ .Values.workers.workers }}
labels: {{ merge (dict) .Values.workers.labels (dict "short-lived" "yes") | toJson }}
peers:
{{- range $ordinal := until (int .Values.voters.replicas) }}
  - {id: {{ include "molecule.name" $ }}-{{ $ordinal }}, rpc: "{{ include "molecule.voter.host" (dict "root" $ "ordinal" $ordinal) }}:7400"}
{{- end }}
{{- with include "molecule.remote.peers" . }}{{ indent 2 . }}{{ end }}
{{- end }}

{{/* The port of the worker nodes' probes and metrics. Empty if there are no worker nodes, or if
the port is 0. */}}
{{- define "molecule.healthPort" -}}
{{- $exist := or (ne .Values.workers.autoscaling.by "none") (gt (int .Values.workers.replicas) 0) -}}
{{- if and $exist (int .Values.workers.healthPort) -}}
{{ int .Values.workers.healthPort }}
{{- end -}}
{{- end }}

{{- define "molecule.publicHost" -}}
{{ (.Values.httpRoute).host | default .Values.ingress.host }}
{{- end }}
