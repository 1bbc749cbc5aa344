# SPDX-License-Identifier: MIT
#
# Three members with TLS, for Kubernetes 1.31 or later:
# see docs/reference/kubernetes-by-hand.md.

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
  ordinals: {start: 1} # the pod luaraft-1 is member 1
  podManagementPolicy: Parallel # no member is ready without a majority
  # With Parallel, a rolling update deletes a healthy pod even while another is
  # down, and ignores the disruption budget. Evict the pods to update them.
  updateStrategy: {type: OnDelete}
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
          # Keep it equal to replicas. With fewer nodes a pod then stays
          # Pending, and never shares a node with another member.
          minDomains: 3
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: luaraft}
      initContainers:
        # Waits until an operator has run luaraft init. A pod that initialised
        # every empty volume would let a member that has lost its volume vote
        # twice.
        - name: init
          image: &image luaraft
          imagePullPolicy: IfNotPresent
          command:
            - sh
            - -c
            - >-
              [ -e /data/initialised ] || echo "waiting for /data/initialised:
              create a new cluster's directories, or replace a lost volume's
              member, as in docs/reference/kubernetes-by-hand.md";
              until [ -e /data/initialised ]; do sleep 1; done
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
      containers:
        - name: member
          image: *image
          imagePullPolicy: IfNotPresent
          args:
            - serve
            - raft.kv
            - --dir=/data/member
            - --listen=0.0.0.0:7101
            - --tls=/tls
            - --http-token-file=/tls/token
            - --http-hosts=luaraft,luaraft.$(NAMESPACE),luaraft.$(NAMESPACE).svc,luaraft.$(NAMESPACE).svc.cluster.local
            - --forward
            - --log=json
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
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
          securityContext: *restricted
          volumeMounts: *mounts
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
