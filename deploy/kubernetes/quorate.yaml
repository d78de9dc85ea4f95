# Three hosts that survive the loss of one: kubectl apply -f quorate.yaml
# It needs the Secret quorate, with the keys secret and admin-password: docs/operate/deployment.md.
apiVersion: v1
kind: ConfigMap
metadata: { name: quorate }
data:
  quorate.yaml: |
    cluster: kubernetes
    peers:
      quorate-0: ws://quorate-0.quorate-hosts:7501
      quorate-1: ws://quorate-1.quorate-hosts:7501
      quorate-2: ws://quorate-2.quorate-hosts:7501
    secret-file: /etc/quorate-secrets/secret
    # Creates the user root in a new cluster. Pods that join sign in with it.
    admin-password-file: /etc/quorate-secrets/admin-password
    # For a new cluster, add "shards: auto". A cluster that was created without it refuses it.
    # For pods that are not listed above, or were removed and return with an empty volume.
    join: ws://quorate:7401
    bind: 0.0.0.0
    data: /data
    # A stopping pod serves until the Service has stopped sending it requests.
    shutdown-delay: 10000
---
# Where clients connect.
apiVersion: v1
kind: Service
metadata: { name: quorate }
spec:
  selector: { app: quorate }
  ports: [{ name: clients, port: 7401 }]
---
# Names for single hosts, which have to find each other before they are ready.
apiVersion: v1
kind: Service
metadata: { name: quorate-hosts }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorate }
  ports: [{ name: clients, port: 7401 }, { name: hosts, port: 7501 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: quorate }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: quorate } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: quorate }
spec:
  serviceName: quorate-hosts
  # Scale here, or the next apply undoes it. Drain and remove a host before lowering this: docs/operate/deployment.md.
  replicas: 3
  # One host alone has no quorum, and would never be ready for the next to start.
  podManagementPolicy: Parallel
  # A host that was restarted catches up before the next one stops.
  minReadySeconds: 30
  selector: { matchLabels: { app: quorate } }
  template:
    metadata: { labels: { app: quorate } }
    spec:
      # The variables of a service called quorate look like settings.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: quorate } }
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: { matchLabels: { app: quorate } }
      containers:
        - name: quorate
          image: quorate
          args: [serve, --config, /etc/quorate/quorate.yaml]
          env:
            - name: QUORATE_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: QUORATE_ADVERTISE
              value: $(QUORATE_ID).quorate-hosts
            # Empty, and so ignored, unless the cluster copies this label from nodes to pods.
            - name: QUORATE_ZONE
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # Add the name of an Ingress here.
            - name: QUORATE_HTTP_NAMES
              value: quorate,quorate.$(NAMESPACE),quorate.$(NAMESPACE).svc,quorate.$(NAMESPACE).svc.cluster.local
          ports: [{ name: clients, containerPort: 7401 }, { name: hosts, containerPort: 7501 }]
          # A long log takes time to read.
          startupProbe:
            httpGet: { path: /livez, port: clients }
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /livez, port: clients }
            timeoutSeconds: 5
          # A pod that rebuilds its data is not ready, so the disruption budget protects the others.
          readinessProbe:
            httpGet: { path: '/readyz?joined', port: clients }
            periodSeconds: 5
          resources: { requests: { cpu: 250m, memory: 512Mi }, limits: { memory: 2Gi } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: config, mountPath: /etc/quorate }
            - { name: secrets, mountPath: /etc/quorate-secrets, readOnly: true }
      volumes:
        - name: config
          configMap: { name: quorate }
        - name: secrets
          secret: { secretName: quorate }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
