{{- $name := include "s3d.name" . -}}
{{- $postgres := default dict .Values.postgres -}}
{{- $engine := include "s3d.engine" . -}}
{{- $holdSeconds := int (dig "maxHoldSeconds" 86400 (default dict .Values.updates)) -}}
{{- $databaseGi := add 5 (int (ceil (divf (mulf (default 10000000 .Values.databases.objects) 1536) 1073741824))) -}}
{{- $stopSeconds := 45 -}}
{{- $tokenFile := regexFind `(?m)^[^#\n]*metrics_token_file\s*=\s*["']/etc/s3d/extra/[\w.-]+` .Values.config | regexFind `[\w.-]+$` -}}
{{- range $role := include "s3d.roles" . | splitList " " }}
{{- $values := ternary $.Values.databases $.Values.nodes (eq $role "db") }}
{{- /* The limits were measured with the default requests. In values.yaml, they would also bind those who request more. */}}
{{- $resources := $values.resources }}
{{- $measured := get (dict "db" (list "512Mi" "1Gi") "node" (list "1Gi" "2Gi")) $role }}
{{- if and (not (hasKey $resources "limits")) (eq (toString (default dict $resources.requests).memory) (first $measured)) }}
{{- $resources = merge (dict "limits" (dict "memory" (last $measured))) $resources }}
{{- end }}
{{- $of := dict "root" $ "role" $role }}
{{- $selector := include "s3d.selector" $of }}
{{- $hasExtraSecret := and (or (eq $role "node") $tokenFile) $.Values.extraSecret }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}-{{ $role }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "s3d.labels" $ | nindent 4 }}
  annotations:
    s3d/replicas: {{ $values.replicas | quote }}
    s3d/cluster-domain: {{ $.Values.clusterDomain | quote }}
    s3d/engine: {{ $engine }}
spec:
  serviceName: {{ $name }}-{{ $role }}
  replicas: {{ $values.replicas }}
  # No pod becomes ready alone, so they start together. files/stop.sh makes an update wait for pods that are down.
  podManagementPolicy: Parallel
  # A new pod has a new address, but DNS servers may give the old one for 30 seconds. files/stop.sh asks only its own pod, so
  # the next pod must not stop before all others have found the new one.
  minReadySeconds: 30
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- $selector | nindent 8 }}
      annotations:
        # Pods read their config and keys only when they start, so a change must replace them.
        s3d/checksum: {{ print (include "s3d.config" $) ($.Files.Get "files/start.sh") ($.Files.Get "files/metadata.sh") ($.Files.Get "files/certificate.sh") (toJson $.Values.certificates) (default "" $postgres.url) | sha256sum | quote }}
        {{- with $values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "s3d.pod" $ | nindent 6 }}
      terminationGracePeriodSeconds: {{ add $holdSeconds $stopSeconds }}
      nodeSelector: {{- toYaml $values.nodeSelector | nindent 8 }}
      tolerations: {{- toYaml $values.tolerations | nindent 8 }}
      affinity:
        podAntiAffinity:
          {{- if eq $values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ $values.topologyKey | quote }}
              labelSelector:
                matchLabels: {{- $selector | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ $values.topologyKey | quote }}
                labelSelector:
                  matchLabels: {{- $selector | nindent 20 }}
          {{- end }}
      containers:
        - name: s3d
          {{- include "s3d.container" $ | nindent 10 }}
          command: [sh, /etc/s3d/chart/start.sh, {{ $role }}, '$(POD_NAME).{{ include "s3d.domain" $of }}']
          {{- if $holdSeconds }}
          lifecycle:
            preStop:
              exec:
                command: [timeout, {{ quote $holdSeconds }}, sh, /etc/s3d/chart/stop.sh, {{ $role }}, {{ $name }}-{{ $role }}-ready.{{ $.Release.Namespace }}.svc.{{ $.Values.clusterDomain }}.]
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: S3D_CONFIG, value: /run/s3d/cluster.toml }
            # No cgroup shows a request, so a pod without limits would plan with the whole machine.
            {{- range $variable, $resource := dict "S3D_CORES" "cpu" "S3D_MEMORY_BYTES" "memory" }}
            - name: {{ $variable }}
              valueFrom: { resourceFieldRef: { resource: {{ if get (default dict $values.resources.limits) $resource }}limits{{ else }}requests{{ end }}.{{ $resource }}, divisor: "1" } }
            {{- end }}
          resources: {{- toYaml $resources | nindent 12 }}
          {{- if eq $role "db" }}
          ports:
            - { name: db, containerPort: 6660 }
            - { name: raft, containerPort: 7660 }
            - { name: raft-quic, containerPort: 7660, protocol: UDP }
          # /health fails while there is no leader. A restart would not help then, so only readiness asks it.
          startupProbe: { tcpSocket: { port: db }, periodSeconds: 5, failureThreshold: 720, terminationGracePeriodSeconds: {{ $stopSeconds }} }
          livenessProbe: { tcpSocket: { port: db }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6, terminationGracePeriodSeconds: {{ $stopSeconds }} }
          readinessProbe: { httpGet: { scheme: HTTPS, port: db, path: /health }, periodSeconds: 5, timeoutSeconds: 5 }
          {{- else }}
          ports:
            - { name: s3, containerPort: 8443 }
            - { name: admin, containerPort: 9443 }
            - { name: node, containerPort: 9990 }
            - { name: node-quic, containerPort: 9990, protocol: UDP }
          # A node that has to rebuild its index may take long to start.
          startupProbe: { httpGet: { scheme: HTTPS, port: admin, path: /health/live }, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 4320, terminationGracePeriodSeconds: {{ $stopSeconds }} }
          livenessProbe: { httpGet: { scheme: HTTPS, port: admin, path: /health/live }, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6, terminationGracePeriodSeconds: {{ $stopSeconds }} }
          readinessProbe: { httpGet: { scheme: HTTPS, port: admin, path: /health/ready }, periodSeconds: 5, timeoutSeconds: 5 }
          {{- end }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: run, mountPath: /run/s3d }
            - { name: chart, mountPath: /etc/s3d/chart, readOnly: true }
            - { name: keys, mountPath: /etc/s3d/keys, readOnly: true }
            # Each container sees only its own key, so that it can't pose as another pod.
            - { name: tls, mountPath: /etc/s3d/tls/ca.pem, subPath: ca.pem, readOnly: true }
            - { name: tls, mountPath: /etc/s3d/tls/host.pem, subPathExpr: '$(POD_NAME).pem', readOnly: true }
            - { name: tls, mountPath: /etc/s3d/tls/host.key, subPathExpr: '$(POD_NAME).key', readOnly: true }
            # Kubernetes never updates a mount with a subPath. This one has no keys, so it needs none.
            - { name: renewed, mountPath: /etc/s3d/renewed, readOnly: true }
            {{- if eq $engine "postgres" }}
            - { name: postgres, mountPath: /etc/s3d/postgres, readOnly: true }
            {{- end }}
            {{- if $hasExtraSecret }}
            - { name: extra, mountPath: /etc/s3d/extra, readOnly: true }
            {{- end }}
      volumes:
        - { name: run, emptyDir: { medium: Memory, sizeLimit: 4Mi } }
        - { name: chart, configMap: { name: {{ $name }} } }
        - { name: renewed, configMap: { name: {{ $name }}-renewed, optional: true } }
        # 288 is the mode 0440.
        - { name: tls, secret: { secretName: {{ $name }}-tls, defaultMode: 288 } }
        - name: keys
          secret:
            secretName: {{ $name }}-keys
            defaultMode: 288
            {{- if eq $role "db" }}
            items:
              - { key: cluster.secret, path: cluster.secret }
              - { key: db-secret, path: db-secret }
            {{- end }}
        {{- if eq $engine "postgres" }}
        - name: postgres
          projected:
            defaultMode: 288
            sources:
              {{- if $postgres.url }}
              - configMap: { name: {{ $name }}, items: [{ key: postgres-url, path: url }] }
              {{- end }}
              {{- with $postgres.secret }}
              {{- $file := ternary "url" "password" (empty $postgres.url) }}
              - secret: { name: {{ quote . }}, items: [{ key: {{ default $file $postgres.secretKey | quote }}, path: {{ $file }} }] }
              {{- end }}
              {{- with $postgres.caSecret }}
              - secret: { name: {{ quote . }}, items: [{ key: {{ default "ca.crt" $postgres.caKey | quote }}, path: ca.pem }] }
              {{- end }}
        {{- end }}
        {{- if $hasExtraSecret }}
        - name: extra
          secret:
            secretName: {{ $.Values.extraSecret | quote }}
            defaultMode: 288
            {{- if eq $role "db" }}
            # A database needs only the metrics token, and starts without it.
            optional: true
            items:
              - { key: {{ quote $tokenFile }}, path: {{ quote $tokenFile }} }
            {{- end }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ default (printf "%dGi" $databaseGi) $values.storage.size }} }
{{- end }}
