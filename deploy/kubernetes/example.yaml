# Publishes port 8080 of the pods with the label app=web.
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  type: LoadBalancer
  loadBalancerClass: ananta.io/load-balancer
  externalTrafficPolicy: Local # pods see the client's address
  selector: { app: web }
  ports:
    - { name: http, port: 80, targetPort: 8080 }
