{{- $name := include "molecule.name" . }}
{{- $voters := int .Values.voters.replicas }}
{{- $founders := int .Values.voters.founders }}
{{- if include "molecule.restore" . }}{{ $founders = 0 }}{{ end }}
{{- if eq $voters 1 }}{{ $founders = 1 }}{{ end }}
{{- if (.Values.standby).enabled }}{{ $founders = 0 }}{{ end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "molecule.labels" . | nindent 4 }}
data:
{{- range $ordinal := until $voters }}
  {{ $name }}-{{ $ordinal }}.yaml: |
    {{- include "molecule.settings" (dict "root" $ "of" $.Values.voters) | nindent 4 }}
    {{- include "molecule.settings.voter" $ | nindent 4 }}
    id: {{ $name }}-{{ $ordinal }}
    rpc: "{{ include "molecule.voter.advertised" (dict "root" $ "ordinal" $ordinal) }}:7400"
    http: "{{ include "molecule.voter.advertised" (dict "root" $ "ordinal" $ordinal) }}:7443"
    {{- if ($.Values.hub).enabled }}
    hub: {{- include "molecule.settings.hub" (dict "root" $ "host" (include "molecule.voter.host" (dict "root" $ "ordinal" $ordinal))) | nindent 6 }}
    {{- end }}
    {{- $founds := lt $ordinal $founders }}
    {{- if not $founds }}
    join: true
    {{- end }}
    peers:
    {{- range $peer := until (ternary $founders $voters $founds) }}
    {{- if or $founds (ne $peer $ordinal) }}
      - {id: {{ $name }}-{{ $peer }}, rpc: "{{ include "molecule.voter.advertised" (dict "root" $ "ordinal" $peer) }}:7400"}
    {{- end }}
    {{- end }}
    {{- if not $founds }}
    {{- with include "molecule.remote.peers" $ }}{{ trim . | nindent 6 }}{{ end }}
    {{- end }}
{{- end }}
  {{- /* The CLI's context in a voter's pod. A certificate from another CA has only the public name. */}}
  {{- $urls := list }}
  {{- range $ordinal := until $voters }}
  {{- $urls = append $urls (printf "https://%s:7443" (include "molecule.voter.host" (dict "root" $ "ordinal" $ordinal))) }}
  {{- end }}
  {{- $context := dict "urls" $urls "ca" "/etc/molecule-secrets/ca/ca.pem" }}
  {{- if and .Values.certificates.gatewaySecret (include "molecule.publicHost" .) }}
  {{- $context = dict "urls" (list (printf "https://%s" (include "molecule.publicHost" .))) "ca" "/etc/ssl/certs/ca-certificates.crt" }}
  {{- end }}
  {{- if include "molecule.adminToken.onVoters" . }}
  {{- $_ := set $context "token_file" "/etc/molecule-secrets/admin-token/token" }}
  {{- end }}
  context.json: {{ toJson $context | quote }}
  worker.yaml: |
    {{- include "molecule.settings" (dict "root" . "of" .Values.workers) | nindent 4 }}
    {{- include "molecule.settings.worker" . | nindent 4 }}
{{- if .Values.adminToken.sha256 }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "molecule.secret.adminToken" . }}
  labels: {{- include "molecule.labels" . | nindent 4 }}
stringData:
  token.sha256: {{ .Values.adminToken.sha256 | quote }}
{{- end }}
