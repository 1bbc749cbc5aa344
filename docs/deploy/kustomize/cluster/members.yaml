# SPDX-License-Identifier: MIT
#
# Three members with TLS, which wait until a person runs luaraft bootstrap. It
# needs Kubernetes 1.31 or later: see docs/reference/kubernetes.md.

apiVersion: v1
kind: Service
metadata:
  name: luaraft-members
spec:
  clusterIP: None
  # Members must find each other before any of them can be ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: luaraft}
  ports: [{name: raft, port: 7101}]
---
apiVersion: v1
kind: Service
metadata:
  name: luaraft
spec:
  selector: {app.kubernetes.io/name: luaraft}
  ports: [{name: raft, port: 7101}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: luaraft
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: luaraft}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: luaraft
spec:
  serviceName: luaraft-members
  replicas: 3
  ordinals: {start: 1}
  podManagementPolicy: Parallel # no member is ready without a majority
  # A rolling update may delete a healthy pod while another is down. Evict the
  # pods to update them.
  updateStrategy: {type: OnDelete}
  # With whenScaled: Delete, scaling to 0 would erase the cluster.
  persistentVolumeClaimRetentionPolicy: {whenScaled: Retain, whenDeleted: Retain}
  selector:
    matchLabels: {app.kubernetes.io/name: luaraft}
  template:
    metadata:
      labels: {app.kubernetes.io/name: luaraft}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 15
      securityContext:
        runAsNonRoot: true
        runAsUser: 7101
        fsGroup: 7101
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          # With fewer nodes a pod stays Pending, so no node has a majority.
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: luaraft}
      containers:
        - name: member
          image: luaraft
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - raft.kv
            - --dir=/data/member
            - --listen=[::]:7101 # IPv4 too
            - --tls=/tls
            - --peers=luaraft-1.$(DOMAIN):7101,luaraft-2.$(DOMAIN):7101,luaraft-3.$(DOMAIN):7101
            - --drop-after=1min
            # - --no-bootstrap # forbids luaraft bootstrap, once the cluster runs
            - --http-hosts=luaraft,luaraft.$(NAMESPACE),luaraft.$(NAMESPACE).svc,luaraft.$(NAMESPACE).svc.cluster.local
            - --forward
            - --log=json
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: DOMAIN
              value: luaraft-members.$(NAMESPACE).svc
          ports: [{name: raft, containerPort: 7101}]
          # Allows 10 minutes, because a member reads its whole log at start.
          startupProbe:
            httpGet: {scheme: HTTPS, port: raft, path: "/health?live"}
            periodSeconds: 2
            failureThreshold: 300
          # Checks only that the member answers, because restarting the pod
          # would not help if the majority is missing.
          livenessProbe:
            httpGet: {scheme: HTTPS, port: raft, path: "/health?live"}
            timeoutSeconds: 6
            failureThreshold: 6
          # The next eviction waits until this member has caught up.
          readinessProbe:
            httpGet: {scheme: HTTPS, port: raft, path: "/health?max_lag=2s&timeout=1s"}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 500m, memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - name: tls
          secret: {secretName: luaraft-tls, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
