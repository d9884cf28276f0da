# A patch for the StatefulSet: new pods have their volumes and secrets, but run no server. `kubectl apply -k` undoes it.
spec:
  template:
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: varve
          command: ["sleep", "infinity"]
          startupProbe: null
          livenessProbe: null
